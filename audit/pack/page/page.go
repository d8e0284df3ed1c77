// Package page is the index.html of an audit package. It opens from a file: URL, and reads the package's pages/*.js
// (docs/format.md §31).
package page

import _ "embed" // for index.html

//go:embed index.html
var index string

// HTML returns the page. It is one file, and the same for every package.
func HTML() []byte { return []byte(index) }
