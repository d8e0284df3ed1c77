package eventcmd

// Some loggers write a file for each day, and point a link at the newest. This file finds the earlier ones.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	// dateInPath matches a month, a day or a time, also across folders as in 2027/03/01, or else seconds since 1970.
	dateInPath = regexp.MustCompile(`(?:^|\D)((?:19|20)\d\d[-./]?[01]\d(?:[-./]?[0-3]\d(?:[-./]?[0-2]\d(?:[-.:]?[0-5]\d(?:[-.:]?[0-5]\d(?:\.\d{3})?)?)?)?)?|1\d{9})\b`)
	// partNumber is what a logger appends to a day's name once that file is full. partOfDay has it before the extension.
	partNumber = regexp.MustCompile(`\.\d{1,3}$`)
	partOfDay  = regexp.MustCompile(`((?:19|20)\d\d-?\d\d-?\d\d(?:-\d\d)?)(?:\.\d{1,4}|[-_]\d|[-_]\d{3})(\.[A-Za-z]\w*)$`)
	wordByte   = regexp.MustCompile(`[A-Za-z_]`)
	digitRun   = regexp.MustCompile(`\d+`)
)

// series is the files whose paths differ from that of a link's target only in their dates.
type series struct {
	root  string     // the folder before the first name with a date
	parts []namePart // the names below it
	date  string     // of the target
}

// namePart matches one name of a path. The groups of similar are the digits of dates. It also allows any other numbers.
type namePart struct{ exact, similar *regexp.Regexp }

// linkTarget returns the path to which a link leads, even if no file is there yet. It is empty for any other name.
func linkTarget(link string) string {
	to, err := os.Readlink(link)
	if err != nil {
		return ""
	}
	if resolved, err := filepath.EvalSymlinks(link); err == nil {
		to = resolved
	} else if !filepath.IsAbs(to) {
		to = filepath.Join(realDir(link), to)
	}
	to, _ = filepath.Abs(to) // it is empty without a working directory
	return filepath.Join(realDir(to), filepath.Base(to))
}

// realDir returns the absolute folder of a name, without links as far as it exists.
func realDir(name string) string {
	dir, _ := filepath.Abs(filepath.Dir(name)) // as above
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	return dir
}

// datesIn reports for each byte of a path whether it is a digit of a date.
func datesIn(path string) []bool {
	dated := make([]bool, len(path))
	spaced := wordByte.ReplaceAllString(path, "-") // so that a date may touch a letter or an underscore
	for _, m := range dateInPath.FindAllStringSubmatchIndex(spaced, -1) {
		for i := m[2]; i < m[3]; i++ {
			dated[i] = path[i]-'0' < 10
		}
	}
	return dated
}

// seriesOf returns nil unless the path from a link's folder to its target has a date.
func seriesOf(link, target string) *series {
	if target == "" {
		return nil
	}
	s := &series{root: realDir(link)}
	path, err := filepath.Rel(s.root, target)
	if err != nil {
		return nil
	}
	path = partOfDay.ReplaceAllString(filepath.ToSlash(path), "$1$2")
	dated, at := datesIn(path), 0
	if !dated[len(path)-1] {
		path = partNumber.ReplaceAllString(path, "")
	}
	for name := range strings.SplitSeq(path, "/") {
		own := dated[at : at+len(name)]
		at += len(name) + 1
		if s.parts == nil && !slices.Contains(own, true) {
			s.root = filepath.Join(s.root, name)
			continue
		}
		s.addPart(name, own, at > len(path))
	}
	if s.parts == nil {
		return nil
	}
	return s
}

func (s *series) addPart(name string, dated []bool, isFile bool) {
	exact, similar, done := "^", "^", 0
	for _, run := range digitRun.FindAllStringIndex(name, -1) {
		text, digits := regexp.QuoteMeta(name[done:run[0]]), name[run[0]:run[1]]
		if done = run[1]; dated[run[0]] {
			group := "(" + strings.Repeat(`\d`, len(digits)) + ")"
			exact, similar, s.date = exact+text+group, similar+text+group, s.date+digits
		} else {
			exact, similar = exact+text+digits, similar+text+`\d+`
		}
	}
	end := regexp.QuoteMeta(name[done:])
	if isFile {
		end += `(?:\.\d{1,3})?`
	}
	if isFile && done > 0 && dated[done-1] && strings.HasPrefix(name[done:], ".") {
		end = `(?:\.\d{1,4}|[-_]\d|[-_]\d{3})?` + end
	}
	s.parts = append(s.parts, namePart{regexp.MustCompile(exact + end + "$"), regexp.MustCompile(similar + end + "$")})
}

// datedFile is a file with a name like that of a series.
type datedFile struct {
	rotated
	// exact is set if it belongs to the series. Otherwise it has another number, such as that of a worker or a process.
	exact bool
}

// files lists those up to the target's date. A logger may create a later one before it moves the link.
func (s *series) files(rotatedDir string) ([]datedFile, error) {
	files, err := walkSeries(s.root, s.parts, "", true)
	if err == nil && rotatedDir != "" {
		var more []datedFile
		more, err = walkSeries(rotatedDir, s.parts, "", true)
		files = append(files, more...)
	}
	return slices.DeleteFunc(files, func(f datedFile) bool { return f.date > s.date }), err
}

func walkSeries(dir string, parts []namePart, date string, exact bool) (files []datedFile, err error) {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) { // a cleanup has removed it
		return nil, nil
	}
	seen := map[string]bool{}
	for _, e := range entries { // sorted, so a file comes before the copy that a compressor is still writing
		plain, name := compressedName.ReplaceAllString(e.Name(), ""), filepath.Join(dir, e.Name())
		match := parts[0].similar.FindStringSubmatch(plain)
		if match == nil || seen[plain] {
			continue
		}
		seen[plain] = true
		ownDate, ownExact := date+strings.Join(match[1:], ""), exact && parts[0].exact.MatchString(plain)
		if len(parts) > 1 && e.IsDir() {
			inside, err := walkSeries(name, parts[1:], ownDate, ownExact)
			if err != nil {
				return nil, err
			}
			files = append(files, inside...)
		} else if info, err := e.Info(); err == nil && len(parts) == 1 && info.Mode().IsRegular() {
			files = append(files, datedFile{rotated{name: name, info: info, date: ownDate}, ownExact})
		}
	}
	return files, err
}

// nextDate returns the month, the day or the hour after one, or "" for a date of another kind.
func nextDate(date string) string {
	const layout = "2006010215"
	if len(date) > len(layout) {
		return ""
	}
	t, err := time.Parse(layout[:len(date)], date)
	switch {
	case err != nil:
		return ""
	case len(date) == len("200601"):
		t = t.AddDate(0, 1, 0)
	case len(date) == len("20060102"):
		t = t.AddDate(0, 0, 1)
	default:
		t = t.Add(time.Hour)
	}
	return t.Format(layout[:len(date)])
}

// lastDate returns the date of the file to which the link led in the last round, or "" if that is not of the present series.
func (f *follower) lastDate() string {
	now, before := seriesOf(f.path, f.target), seriesOf(f.path, f.cursor.Target)
	if now == nil || before == nil || now.root != before.root || len(now.date) != len(before.date) {
		return ""
	}
	return before.date
}

// noteUnseenDates says what the logger may have written behind the link while no command was following it.
func (f *follower) noteUnseenDates() error {
	last := f.lastDate()
	if before := f.cursor.Target; last == "" && before != "" && f.target != "" && filepath.Dir(before) != filepath.Dir(f.target) {
		f.noteGap("%s has moved from %s to %s; if it led to other files in between, their lines are MISSING from the stream", f.path, before, f.target)
	}
	if last == "" || f.target == f.cursor.Target {
		return nil
	}
	s := seriesOf(f.path, f.target)
	files, err := s.files(f.rotatedDir)
	present := map[string]bool{s.date: true}
	for _, file := range files {
		present[file.date] = present[file.date] || file.exact
		if !file.exact && file.date >= last && file.info.ModTime().After(f.cursor.Since) {
			f.noteSkipped(file.name)
		}
	}
	for date := nextDate(last); date != "" && date < s.date; date = nextDate(date) {
		if !present[date] {
			f.noteGap("%s has moved from %s to %s, and no file has the date %s between them; if one had, its lines are MISSING from the stream", f.path, f.cursor.Target, f.target, date)
			break
		}
	}
	return err
}
