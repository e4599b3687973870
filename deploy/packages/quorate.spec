# Packages the files that xtask/release/packages has collected. They are not changed here.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _buildhost localhost
%global source_date_epoch_from_changelog 0

Name: quorate
Version: %{quorate_version}
Release: 1
Summary: Replicated key-value store that speaks the etcd v3 protocol
License: Apache-2.0
AutoReqProv: no
Requires: glibc >= %{glibc_version}
Requires(post): /usr/bin/systemd-sysusers
Recommends: ca-certificates

%description
Quorate is a strongly consistent store for configuration and coordination.
One program is the server, the client and the tool for backups.

%install
cp -a "%{quorate_files}/." "%{buildroot}"

%post
# The administrator starts and restarts the members, one at a time.
systemd-sysusers quorate.conf || exit
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now quorate.service quorate-backup.service
fi

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

%files
%config(noreplace) /etc/default/quorate
%license /usr/share/licenses/quorate
%doc /usr/share/doc/quorate
%doc /usr/share/man/man1/*
/usr/bin/quorate
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
/usr/share/quorate
