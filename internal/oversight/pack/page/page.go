// Package page is the index.html of an audit package (docs/format.md §31). It opens from a file: URL, lists the
// records, and verifies a folder that the reader chooses.
//
// Folder ui has the page's ES modules, which import the verifier from [graven/internal/console/verifier].
// Browsers load no modules from a file: URL, so [HTML] links them into one inline script.
//
// The package's own scripts, pages/*.js, run only in a frame with another origin. After a verification the page reads
// them as data from the verified folder.
package page

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	"graven/internal/console/verifier"
)

//go:embed index.html style.css ui/*.js
var files embed.FS

// The folders of the two sets of sources in the repository. Imports are relative to these.
const (
	pageFolder     = "internal/oversight/pack/page/"
	verifierFolder = "internal/console/verifier/"
)

// policy allows the page's own script and style by their hashes, and 'self' for pages/*.js and their frame.
const policy = "default-src 'none'; script-src 'self' %s; style-src %s; frame-src 'self'; base-uri 'none'; form-action 'none'; " +
	"require-trusted-types-for 'script'; trusted-types pages"

// HTML returns the page. It is one file, and the same for every package.
func HTML() []byte { return []byte(assembled()) }

var assembled = sync.OnceValue(func() string {
	page, err := assemble()
	if err != nil {
		panic(err) // its only input is embedded
	}
	return page
})

func assemble() (string, error) {
	var errs []error
	keep := func(text string, err error) string {
		errs = append(errs, err)
		return text
	}
	script, style := keep(link(pageFolder+"ui/main.js", source)), keep(source(pageFolder+"style.css"))
	licences := "The script includes @noble/hashes and @noble/ed25519 under these licences.\n\n" +
		keep(source(verifierFolder+"third_party/LICENSE-noble-hashes")) + "\n\n" + keep(source(verifierFolder+"third_party/LICENSE-noble-ed25519"))
	return strings.NewReplacer(
		"{{policy}}", fmt.Sprintf(policy, hashSource(script), hashSource(style)),
		"{{style}}", style,
		"{{script}}", script,
		"{{licences}}", licences,
	).Replace(keep(source(pageFolder + "index.html"))), errors.Join(errs...)
}

// source returns an embedded file by its path in the repository. A browser hashes inline text without carriage returns,
// which a checkout may have added.
func source(name string) (string, error) {
	folder, rest := files, strings.TrimPrefix(name, pageFolder)
	if inVerifier, is := strings.CutPrefix(name, verifierFolder); is {
		folder, rest = verifier.Files, inVerifier
	}
	text, err := fs.ReadFile(folder, rest)
	return strings.ReplaceAll(string(text), "\r\n", "\n"), err
}

// hashSource returns how a Content-Security-Policy names an inline script or style.
func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
