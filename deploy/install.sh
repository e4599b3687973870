#!/bin/sh
# Installs the binary, links with etcd's names, manual pages and completions.
set -eu
binary=${1:?usage: install.sh BINARY [PREFIX]}
prefix=${DESTDIR:-}${2:-/usr/local}
bin=$prefix/bin
bash=$prefix/share/bash-completion/completions
zsh=$prefix/share/zsh/site-functions
fish=$prefix/share/fish/vendor_completions.d

install_completions() {
    "$bin/$1" completion bash > "$bash/$1"
    "$bin/$1" completion zsh > "$zsh/_$1"
    "$bin/$1" completion fish > "$fish/$1.fish"
}

umask 022
mkdir -p "$bin" "$bash" "$zsh" "$fish"
install -m 755 "$binary" "$bin/quorate"
"$bin/quorate" generate man "$prefix/share/man/man1"
install_completions quorate
for name in etcd etcdctl etcdutl; do
    if [ -e "$bin/$name" ] && [ "$(readlink "$bin/$name")" != quorate ]; then
        echo "Keeping the existing $bin/$name" >&2
        continue
    fi
    ln -sf quorate "$bin/$name"
    if [ $name = etcdctl ]; then install_completions $name; fi
done
echo "Installed $bin/quorate"
