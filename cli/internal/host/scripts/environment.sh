# Sets a variable of a unit in a drop-in, or removes it.
# Arguments: the unit; the name; the value, which needs no quoting, or "".
file=$unit_dir/$1.service.d/$2.conf
if [ "$3" ]; then
	mkdir -p "${file%/*}"
	printf '# Written by vedette apply.\n[Service]\nEnvironment=%s=%s\n' "$2" "$3" >"$file.new"
	mv "$file.new" "$file"
elif [ -e "$file" ]; then
	rm "$file"
	rmdir --ignore-fail-on-non-empty "${file%/*}"
fi
systemctl daemon-reload
