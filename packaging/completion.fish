# Completion of harrow for fish. harrow itself knows the words; the shell adds the names of files.
complete -c harrow -n __fish_use_subcommand -f
complete -c harrow -a '(harrow --complete (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'
