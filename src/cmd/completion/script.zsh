#compdef quorate
# Completion of quorate for zsh. The program supplies the candidates.
_quorate() {
    local -a found
    found=(${(f)"$(${~words[1]} __complete "${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null)"})
    (( $#found )) || { compset -P '--*='; _files; return }
    compadd -S '' -- ${(M)found:#*/}
    compadd -- ${found:#*/}
    return 0
}
if [[ $funcstack[1] == _quorate ]]; then _quorate "$@"; else compdef _quorate quorate; fi
