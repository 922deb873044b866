# Prints the first address of the host name in its argument.
getent ahosts "$1" | awk 'NR == 1 {print "address", $1}'
