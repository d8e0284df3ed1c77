#!/bin/sh
# Joins the pieces of a downloaded Graven archive. Run it in the folder of a vault: sh join.sh
# Afterwards "sha256sum -c backup.txt" checks the folder, and "sh rescue.sh OUT" recovers its values.
set -eu
# A large archive has its manifest in layers. Each line is a key, a tab and a value, and the last line for a key counts.
if [ "$(head -n 1 backup.txt)" = '# graven-backup layers' ]; then
	sed -n 's|^# layer \(layers/[0-9a-f]*\.txt\)$|\1|p' backup.txt | xargs cat >layers.joining
	awk -F '\t' '/^(head|sum|tail)/ { if ($2 == "") delete line[$1]; else line[$1] = $0 } END { for (key in line) print line[key] }' layers.joining |
		LC_ALL=C sort | cut -f 2- | tr '\t' '\n' >backup.txt.joining
	rm layers.joining
	if [ "$(sed '$d' backup.txt.joining | sha256sum | cut -c 1-64)" != "$(tail -n 1 backup.txt.joining | cut -d ' ' -f 4)" ]; then
		echo 'join.sh: a file in layers is damaged, so the manifest is wrong' >&2
		exit 1
	fi
	mv backup.txt.joining backup.txt
fi
while read -r first second third; do
	if [ "$first $second" = '# length' ]; then
		length=$third
	fi
	case $second in
	*..*) continue ;;
	log/*.jsonl | blocks/open/*.blk) file=$second ;;
	*) continue ;;
	esac
	if [ -f "$file" ] || [ ! -d "pieces/$file" ]; then
		continue
	fi
	mkdir -p "${file%/*}"
	: >"$file.joining"
	at=0
	# A piece is named FROM-TO by its offsets. Take the longest one that continues the file.
	while [ "$at" -lt "$length" ]; do
		for piece in "pieces/$file/$(printf %020d "$at")"-*; do :; done
		if [ ! -s "$piece" ]; then
			echo "join.sh: $file has no piece at offset $at" >&2
			break
		fi
		cat "$piece" >>"$file.joining"
		at=$(($(wc -c <"$file.joining")))
	done
	head -c "$length" "$file.joining" >"$file"
	rm "$file.joining"
done <backup.txt
