# Completion of quorate for fish. The program supplies the candidates.
function __quorate_complete
    set -l found (quorate __complete (commandline -cp | string collect) 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c quorate -f -a '(__quorate_complete)'
