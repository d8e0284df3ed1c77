// Package shellword quotes names for the commands that messages suggest.
package shellword

import "strings"

const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// Quote returns s as one word of a POSIX shell. It leaves out the quotes if neither the shell nor a reader needs them:
// a reader would take the last character of "Acme Inc." or "v1," for the punctuation of the message, and zsh expands a leading "=".
func Quote(s string) string {
	if s == "." || s != "" && s[0] != '=' && strings.Trim(s, plain) == "" && !strings.ContainsAny(s[len(s)-1:], ".,:") {
		return s
	}
	return Always(s)
}

// Always returns s in single quotes. A backslash is put outside them, where fish reads it as other shells do.
func Always(s string) string { return "'" + escapes.Replace(s) + "'" }

var escapes = strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`)
