# Prints the size and the relative path of each file below the directory in its argument, except hidden ones.
[ ! -d "$1" ] || find "$1/" -ignore_readdir_race -mindepth 1 -name ".*" -prune -o -type f -printf 'file %s %P\n'
