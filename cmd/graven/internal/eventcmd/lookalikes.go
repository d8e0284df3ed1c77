package eventcmd

// No rule knows every way to name the files behind a link. So once the link has moved, the follower stops at each file that looks
// like its targets, was written meanwhile, and is not read.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// varying matches what may differ between the names of one log's files.
var varying = regexp.MustCompile(`(?i)jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|mon|tue|wed|thu|fri|sat|sun|[^a-z]`)

// looksAlike reports whether a name has the letters of two others, and begins as both do.
func looksAlike(name, before, now string) bool {
	common := 0
	for common < min(len(before), len(now)) && before[common] == now[common] {
		common++
	}
	name = compressedName.ReplaceAllString(name, "")
	start := strings.TrimRight(now[:common], "0123456789")
	return strings.HasPrefix(name, start) && varying.ReplaceAllString(name, "") == varying.ReplaceAllString(now, "")
}

// noteLookalikes must follow the listing of the rotated files.
func (f *follower) noteLookalikes() {
	if f.previous == "" || f.previous == f.target {
		return
	}
	for _, dir := range slices.Compact([]string{filepath.Dir(f.previous), filepath.Dir(f.target)}) {
		entries, _ := os.ReadDir(dir) // a cleanup may have removed it, which the files that were read show
		for _, e := range entries {
			name := filepath.Join(dir, e.Name())
			if name == f.target || !looksAlike(e.Name(), filepath.Base(f.previous), filepath.Base(f.target)) {
				continue
			}
			info, err := e.Info()
			if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || !info.ModTime().After(f.cursor.Since) || name == linkTarget(f.path) {
				continue
			}
			plain := compressedName.ReplaceAllString(e.Name(), "")
			isListed := func(r rotated) bool { return compressedName.ReplaceAllString(filepath.Base(r.name), "") == plain }
			wasRead := func(k *knownFile) bool {
				return k.Modified.Equal(info.ModTime()) && (k.Read.Size == info.Size() || plain != e.Name())
			}
			if !slices.ContainsFunc(f.listed, isListed) && !slices.ContainsFunc(f.cursor.Files, wasRead) {
				f.noteSkipped(name)
			}
		}
	}
}

// noteSkipped passes over a file once.
func (f *follower) noteSkipped(name string) {
	if slices.Contains(f.named, name) {
		return
	}
	f.named = append(f.named[max(0, len(f.named)-maxKnown):], name)
	f.passOver(name, "whose name differs from that of "+f.target+" in a date or a number")
}
