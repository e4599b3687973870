# Completion of quorate for bash. The program supplies the candidates.
_quorate() {
    local line=${COMP_LINE:0:COMP_POINT} candidate
    # Bash replaces only $2: the text after an open quote, or after the last = or : in the word.
    local before=${line%"$2"}
    local kept=${before##*[^\\] }
    kept=${kept//[\\\"\']/}
    COMPREPLY=()
    while IFS= read -r candidate; do
        candidate=${candidate#"$kept"}
        # A key must never become a command.
        case $before in
            *\') [[ $candidate == *\'* ]] && continue ;;
            *\") [[ $candidate == *[\"\$\`\\!]* ]] && continue ;;
            *) [[ $candidate ]] && printf -v candidate %q "$candidate" ;;
        esac
        COMPREPLY+=("$candidate")
    done < <("${1/#\~/$HOME}" __complete "$line" 2>/dev/null)
    if [[ ${COMPREPLY[0]-} == */ ]]; then compopt -o nospace 2>/dev/null; fi
    return 0
}
complete -o default -F _quorate quorate
