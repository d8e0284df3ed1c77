// Package docs embeds the user manual, so that "graven manual" works wherever the command is installed.
// The specification and the internals are left out.
package docs

import "embed"

// Manual holds the index, README.md, and each page as FOLDER/NAME.md.
//
//go:embed README.md start/*.md recipes/*.md build/*.md prove/*.md operate/*.md reference/*.md
var Manual embed.FS
