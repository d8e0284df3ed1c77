package sql

import (
	"archive/tar"
	"bufio"
	"crypto/md5" //nolint:gosec // the tests have such sums
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

// logicTest is a file of SQLite's sqllogictest: statements and queries with the answers that several databases agree
// on.
type logicTest struct {
	name    string
	k       *kit
	passed  int
	refused map[string]int // by the reason that was given
	wrong   []string
	behind  bool // a statement that changes something was refused
}

// postgresDiffers are queries whose answers PostgreSQL 15 gives as we do, and not as the file says.
var postgresDiffers = map[string]bool{"SELECT ALL - ( 30 ) - + COALESCE ( 43, - AVG ( 67 ) ) / - 60 col2": true}

// do runs a file as PostgreSQL would be tested with it.
func (l *logicTest) do(text string, every int) {
	blocks := strings.Split(strings.ReplaceAll(text, "\r", ""), "\n\n")
	queries := 0
	for _, b := range blocks {
		lines := strings.Split(strings.Trim(b, "\n"), "\n")
		skip := false
		for len(lines) > 0 {
			w := strings.Fields(lines[0] + " .")
			switch w[0] {
			case "onlyif":
				skip = skip || w[1] != "postgresql"
			case "skipif":
				skip = skip || w[1] == "postgresql"
			case "halt":
				if !skip {
					return
				}
			case "statement", "query":
				if skip {
					lines = nil
					continue
				}
				if w[0] == "query" {
					if queries++; !tally.Chosen(queries, every) {
						lines = nil
						continue
					}
				}
				l.one(w, lines[1:])
				lines = nil
				continue
			default:
				if !strings.HasPrefix(w[0], "#") && w[0] != "hash-threshold" && w[0] != "." {
					lines = nil
					continue
				}
			}
			if len(lines) > 0 {
				lines = lines[1:]
			}
		}
	}
}

func (l *logicTest) one(head, lines []string) {
	at := slices.Index(lines, "----")
	want := []string(nil)
	if at >= 0 {
		want, lines = lines[at+1:], lines[:at]
	}
	text := strings.Join(lines, "\n")
	rows, err := l.values(text, head)
	if head[0] == "statement" {
		if (err == nil) == (head[1] == "ok") {
			l.passed++
			return
		}
		l.failed(text, err, "no error, and there should be one")
		return
	}
	if err != nil {
		l.failed(text, err, "")
		return
	}
	got := l.sorted(rows, head[2])
	if len(want) == 1 && strings.Contains(want[0], "values hashing to") {
		sum := md5.Sum([]byte(strings.Join(got, "\n") + "\n")) //nolint:gosec // see above
		got = []string{fmt.Sprintf("%d values hashing to %s", len(got), hex.EncodeToString(sum[:]))}
	}
	if slices.Equal(got, want) {
		l.passed++
		return
	}
	if l.behind || postgresDiffers[text] {
		l.refused["behind a refused statement, or another answer of PostgreSQL's"]++
		return
	}
	l.wrong = append(l.wrong, fmt.Sprintf("%s\n  got    %.200q\n  wanted %.200q", text, got, want))
}

func (l *logicTest) failed(text string, err error, what string) {
	var e *sqlstate.Error
	if err != nil && errors.As(err, &e) && e.Code != sqlstate.Internal {
		l.refused[e.Code+" "+strings.Split(e.Message, "\"")[0]]++
		l.behind = l.behind || what != "" // the tables are not what the file thinks
		return
	}
	l.wrong = append(l.wrong, fmt.Sprintf("%s\n  %v%s", text, err, what))
}

// values runs a statement, and writes what it gives as the tests want it: I, R or T.
func (l *logicTest) values(text string, head []string) (rows [][]string, err error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}
	for _, st := range list {
		p, err := l.k.Prepare(st, nil)
		if err != nil {
			return nil, err
		}
		_, err = p.Run(l.k.t.Context(), nil, func(row []any) error {
			var out []string
			for i, v := range row {
				s := types.Format(p.Columns()[i].Type, v)
				kind := byte('T')
				if i < len(head[1]) {
					kind = head[1][i]
				}
				switch f, ferr := strconv.ParseFloat(s, 64); {
				case v == nil:
					s = "NULL"
				case kind == 'I' && v == true:
					s = "1"
				case kind == 'I' && v == false:
					s = "0"
				case kind == 'I' && ferr == nil:
					s = strconv.FormatInt(int64(f), 10)
				case kind == 'R' && ferr == nil:
					s = strconv.FormatFloat(f, 'f', 3, 64)
				case s == "":
					s = "(empty)"
				}
				out = append(out, s)
			}
			rows = append(rows, out)
			return nil
		})
		if err = errors.Join(err, p.Close()); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func (l *logicTest) sorted(rows [][]string, how string) (out []string) {
	if how == "rowsort" {
		slices.SortStableFunc(rows, slices.Compare)
	}
	for _, r := range rows {
		out = append(out, r...)
	}
	if how == "valuesort" {
		slices.Sort(out)
	}
	return out
}

// TestLogic runs a part of sqllogictest, whose archive GRAVEN_LOGICTEST names; deep runs take all of it.
func TestLogic(t *testing.T) {
	tally.FromCI(t)
	file := os.Getenv("GRAVEN_LOGICTEST")
	if file == "" {
		t.Skip("skipped: GRAVEN_LOGICTEST names no archive of sqllogictest (a .tar.xz)")
	}
	if _, err := exec.LookPath("xz"); err != nil {
		t.Skip("sqllogictest is packed with xz, which is not installed")
	}
	every := tally.RareCases(200, 200, 50, 1)
	if text := os.Getenv("GRAVEN_EVERY"); text != "" {
		every, _ = strconv.Atoi(text)
	}
	cmd := exec.Command("xz", "-dc", file)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	passed, wrong, refused := 0, 0, map[string]int{}
	for r := tar.NewReader(bufio.NewReader(out)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(h.Name, ".test") || !strings.Contains(h.Name, os.Getenv("GRAVEN_ONLY")) {
			continue
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		l := &logicTest{name: h.Name, k: newKit(t), refused: map[string]int{}}
		l.do(string(text), every)
		t.Logf("%s: %d right, %d wrong, %v refused", h.Name, l.passed, len(l.wrong), l.refused)
		for _, w := range l.wrong[:min(len(l.wrong), 5)] {
			t.Errorf("%s: %s", h.Name, w)
		}
		passed, wrong = passed+l.passed, wrong+len(l.wrong)
		for why, n := range l.refused {
			refused[why] += n
		}
	}
	all := passed + wrong
	for _, why := range slices.Sorted(maps.Keys(refused)) {
		t.Logf("refused %d times: %s", refused[why], why)
		all += refused[why]
	}
	t.Logf("%d statements and queries, %d right, %d wrong", all, passed, wrong)
	if all == 0 || passed < all*95/100 {
		t.Errorf("%d of %d are right, wanted 95 %%", passed, all)
	}
}
