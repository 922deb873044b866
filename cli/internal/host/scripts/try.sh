# Runs the software on the input without installing it. Prints its version, and why a process would not start.
# Arguments: "deb", "rpm", or "" for a binary; its digest; the installed binary; a pattern of directives to omit.
receive "$1" "$2" "${default_binary%/*}"
"$candidate" version
rejection=$(check_candidate "$3" "$4") || echo "rejected $rejection"
