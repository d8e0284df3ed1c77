#!/bin/sh
# Joins the pieces of a downloaded Graven archive. Run it in the folder of a vault: sh join.sh
# Afterwards "sha256sum -c backup.txt" checks the folder, and "sh rescue.sh OUT" recovers its values.
set -eu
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
