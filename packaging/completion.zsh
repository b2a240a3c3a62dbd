#compdef harrow
# Completion of harrow for zsh. harrow itself knows the words; the shell adds the names of files.
compadd -- ${(f)"$(harrow --complete "${(@)words[2,CURRENT]}" 2>/dev/null)"}
((CURRENT == 2)) || _files
