// Package location tells a local path from an address. Nearly any text is a valid file name, so an address that a
// command does not support would otherwise become a folder, and a backup would never leave the machine.
//
// A path that begins with ./ is always local.
package location

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Kind says what a location is. Kinds can be combined with |.
type Kind uint8

// The kinds of locations.
const (
	Path    Kind = 1 << iota // a local file or folder
	Bucket                   // s3://BUCKET/PREFIX
	Server                   // an http:// or https:// URL
	Carried                  // files:DIR
	foreign                  // an address that no command supports
)

// schemes begin an address in other tools even without two slashes.
var schemes = strings.Fields("azure b2 file ftp ftps gcs gs http https nfs rclone rest rsync scp sftp smb ssh swift webdav")

var (
	// A scheme has two letters or more, because C://data is a path on Windows.
	url = pattern(`^\s*[a-zA-Z][a-zA-Z0-9+._:-]+://`)
	// remotePath matches USER@HOST:PATH, HOST:/PATH and HOST.DOMAIN.TLD:PATH.
	remotePath = pattern(`^(?:[^/\\@]+@(?:[\w.-]+|\[[^\]/]+\]):|[\w.-]{2,}:[/~]|(?:[\w-]+\.){2,}[a-zA-Z]{2,}:|localhost:|\[[0-9a-fA-F]*:[0-9a-fA-F:]*:[0-9a-fA-F]*\]:)`)
	// timeOfDay matches a name whose first colon is part of a time, such as db@2026-03-04T05:06.
	timeOfDay = pattern(`^(?:[^:]*(?:[-_@ .]|\dT))?[0-2]?\d:[0-5]\d(?:\D|$)`)
	drive     = pattern(`^(?:\\\\[?.]\\)?[a-zA-Z]:`)
	password  = pattern(`(//[^/:@]*|^[^/:@]*):[^/].*@`)
)

func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// form returns what a text looks like, whatever is on the disk.
func form(text string) Kind {
	head, _, hasColon := strings.Cut(text, ":")
	switch {
	case !hasColon, strings.ContainsAny(head, `/\`), drive().MatchString(text):
		return Path
	case strings.HasPrefix(text, "https://"), strings.HasPrefix(text, "http://"):
		return Server
	case strings.EqualFold(head, "s3"):
		return Bucket
	case head == "files":
		return Carried
	case url().MatchString(text), slices.Contains(schemes, strings.ToLower(head)), endsWithIP(head):
		return foreign
	case remotePath().MatchString(text) && !timeOfDay().MatchString(text):
		return foreign
	}
	return Path
}

func endsWithIP(head string) bool {
	_, err := netip.ParseAddr(head[strings.LastIndex(head, "@")+1:])
	return err == nil
}

// KindOf returns the kind of a location. A name that exists on the disk is a path, unless it is a complete URL.
func KindOf(text string) Kind {
	kind := form(text)
	if kind == Path || url().MatchString(text) || !exists(text) {
		return kind
	}
	return Path
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// IsAddress reports whether a location is anything but a local path.
func IsAddress(text string) bool { return KindOf(text) != Path }

// Parse returns the kind of a location, or an error unless that is one of the accepted kinds. The error begins with the
// quoted location, without a password.
func Parse(text string, accepted Kind) (Kind, error) {
	kind := KindOf(text)
	lacksScheme := accepted&Server != 0 && kind == Path && hasHost(text) && !exists(text)
	if kind&accepted != 0 && !lacksScheme {
		return kind, nil
	}
	expected := "a local path"
	if accepted&Bucket != 0 {
		expected += " or s3://BUCKET/PREFIX"
	}
	if accepted&Server != 0 {
		expected += " or a server URL that begins with https://"
	}
	return kind, fmt.Errorf("%q is not a supported address: expected %s; if it is a local name, write ./%[1]s", redacted(text), expected)
}

// hasHost reports whether a path could also be read as HOST:PATH or HOST:PORT.
func hasHost(text string) bool {
	head, _, hasColon := strings.Cut(text, ":")
	return hasColon && !strings.ContainsAny(head, `/\`) && !drive().MatchString(text) && !timeOfDay().MatchString(text)
}

// Warnings says if the destination of a copy is a local path, but may have been meant as another place.
func Warnings(text string) []string {
	isShare := os.PathSeparator == '/' && strings.HasPrefix(text, `\\`)
	doubtful := hasHost(text) || isShare || strings.HasPrefix(text, "~/")
	if !doubtful || IsAddress(text) {
		return nil
	}
	return []string{fmt.Sprintf("%q is a local path in the working directory; write ./%[1]s if you mean that", redacted(text))}
}

// redacted leaves out a password, and a query, which may hold a signature.
func redacted(text string) string {
	text, _, _ = strings.Cut(password().ReplaceAllString(text, "$1:…@"), "?")
	return text
}
