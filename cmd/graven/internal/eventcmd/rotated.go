package eventcmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// logNames says where the files of a log are.
type logNames struct {
	path       string
	rotatedDir string // a further folder, or empty
	target     string // if path is a link, where it led at the start of the round
	previous   string // and where at the end of the last round
}

// rotated is a file with a name that a rotation gives.
type rotated struct {
	name string
	info os.FileInfo
	// ambiguous marks a name like app.2.log, which may also be the log of another worker.
	ambiguous bool
	// date has the digits of the date in its path, if it belongs to the [series] behind a link.
	date string
}

// rotated returns the rotated files, the oldest first. For app.log those are named like app.log.1, app.log-20270301.gz and
// app-2027-03-01T14-00-00.000.log. If app.log is a link to a file with a date, they include that file's predecessors.
func (n logNames) rotated() (files []rotated, err error) {
	logs := []string{n.path}
	if target, err := filepath.EvalSymlinks(n.path); err == nil {
		logs = append(logs, target)
	}
	if n.rotatedDir != "" {
		logs = append(logs, filepath.Join(n.rotatedDir, filepath.Base(n.path)))
	}
	for _, log := range slices.Compact(logs) {
		found, err := rotatedBeside(log)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	if files, err = n.withSeries(files); err != nil {
		return nil, err
	}
	files = n.withPassed(files)
	slices.SortStableFunc(files, func(a, b rotated) int {
		if c := a.info.ModTime().Compare(b.info.ModTime()); c != 0 {
			return c
		}
		return compareAge(a.name, b.name)
	})
	orderByDate(files)
	return files, nil
}

// withSeries adds the earlier files behind a link. While the link is being replaced, its last target counts as one of them.
func (n logNames) withSeries(files []rotated) ([]rotated, error) {
	now := linkTarget(n.path)
	s := seriesOf(n.path, cmp.Or(now, n.target))
	if s == nil {
		return files, nil
	}
	found, err := s.files(n.rotatedDir)
	place := map[string]int{} // of a file in files, by its real path
	dirs := map[string]string{}
	realPath := func(name string) string {
		dir := filepath.Dir(name)
		if dirs[dir] == "" {
			dirs[dir] = realDir(name)
		}
		return filepath.Join(dirs[dir], filepath.Base(name))
	}
	for i, r := range files {
		place[realPath(r.name)] = i
	}
	for _, f := range found {
		path := realPath(f.name)
		if i, listed := place[path]; listed && f.exact {
			files[i].date = f.date
		} else if f.exact && path != now {
			place[path], files = len(files), append(files, f.rotated)
		}
	}
	return files, err
}

// orderByDate sorts the files that have a date among themselves. A late write or a compression changes a file's time, not its date.
func orderByDate(files []rotated) {
	dated := slices.DeleteFunc(slices.Clone(files), func(r rotated) bool { return r.date == "" })
	slices.SortStableFunc(dated, func(a, b rotated) int { return strings.Compare(a.date, b.date) })
	for i := range files {
		if files[i].date != "" {
			files[i], dated = dated[0], dated[1:]
		}
	}
}

func rotatedBeside(log string) (files []rotated, err error) {
	dir, base := filepath.Dir(log), filepath.Base(log)
	ext := filepath.Ext(base)
	pattern := regexp.MustCompile(fmt.Sprintf(`^(?:%s[._-]\d[\dT._-]*|%s(?:[._-]\d{4}-?\d\d[\dT:._-]*|(\.\d+))%s)$`,
		regexp.QuoteMeta(base), regexp.QuoteMeta(strings.TrimSuffix(base, ext)), regexp.QuoteMeta(ext)))
	entries, err := os.ReadDir(dir)
	seen := map[string]bool{}
	for _, e := range entries { // sorted, so a file comes before the copy that a compressor is still writing
		plain := compressedName.ReplaceAllString(e.Name(), "")
		if match := pattern.FindStringSubmatch(plain); match != nil && !seen[plain] {
			if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
				files, seen[plain] = append(files, rotated{name: filepath.Join(dir, e.Name()), info: info, ambiguous: match[1] != ""}), true
			}
		}
	}
	return files, err
}

func sameFiles(a, b []rotated) bool {
	return slices.EqualFunc(a, b, func(a, b rotated) bool {
		return a.name == b.name && os.SameFile(a.info, b.info) && a.info.Size() == b.info.Size()
	})
}

var rotationNumber = regexp.MustCompile(`\.(\d{1,4})(\.[a-z][a-z0-9]*)*$`)

// compareAge orders files with the same time by their names: a higher number is older, and a later date is newer.
func compareAge(a, b string) int {
	x, y := rotationNumber.FindStringSubmatch(a), rotationNumber.FindStringSubmatch(b)
	if x == nil || y == nil {
		return strings.Compare(a, b)
	}
	return strings.Compare(fmt.Sprintf("%4s", y[1]), fmt.Sprintf("%4s", x[1]))
}
