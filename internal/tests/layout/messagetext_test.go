package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/errreason"
)

// mayReadMessages lists the functions that may look into a message.
var mayReadMessages = []string{
	// Other programs give only text.
	"client.exceedsLimit", "engine.because", "engine.limited", "immudb.refused", "postgres.ParseAddress", "s3bucket.namesNoVersion", "sandbox.outcome",
	// These shorten a message, or avoid a repetition.
	"archive.backingUp", "backup.receive", "base.OfVault", "tables.RowError", "target.withLocalKind", "admin.vaultNote",
	// This withholds the commands that a message does not show.
	"notice.Format",
	// These read what is stored as text: the register of damage, and the report of an audit package.
	"inspect.subject", "verify.Package",
}

var (
	textTest    = regexp.MustCompile(`^strings\.(Contains|HasPrefix|HasSuffix|Cut(Prefix|Suffix)?|(Last)?Index|EqualFold)$|\.(MatchString|FindString\w*)$`)
	messageCall = regexp.MustCompile(`\.(Error|Message)\(\)$`)
	messageName = regexp.MustCompile(`\.(Message|What|Why|Reason|Cause|Detail|Hint)$|\b(n|note|warning|hint|why|message|problem|advice)\.Text$|^(message|note|warning|finding|why|hint|advice)$`)
)

// messageReader finds the tests of message text in one declaration. It goes by names and assignments, not by types.
type messageReader struct {
	copies []string // variables that were assigned a message
	found  []token.Pos
}

func (m *messageReader) isError(e ast.Expr) bool {
	text := types.ExprString(e)
	return messageCall.MatchString(text) || slices.Contains(m.copies, text)
}

func (m *messageReader) isMessage(e ast.Expr) bool {
	if call, is := e.(*ast.CallExpr); is && strings.HasPrefix(types.ExprString(call.Fun), "strings.") {
		return slices.ContainsFunc(call.Args, m.isMessage)
	}
	return m.isError(e) || messageName.MatchString(types.ExprString(e))
}

func (m *messageReader) visit(n ast.Node) bool {
	reads := false
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if _, isCall := value.(*ast.CallExpr); isCall && m.isMessage(value) {
				m.copies = append(m.copies, types.ExprString(n.Lhs[i]))
			}
		}
	case *ast.CallExpr:
		reads = len(n.Args) > 0 && textTest.MatchString(types.ExprString(n.Fun)) && m.isMessage(n.Args[0])
	case *ast.SwitchStmt:
		reads = n.Tag != nil && m.isError(n.Tag)
	case *ast.BinaryExpr:
		literal, is := n.Y.(*ast.BasicLit)
		compares := n.Op == token.EQL || n.Op == token.NEQ
		reads = compares && is && literal.Kind == token.STRING && literal.Value != `""` && m.isError(n.X)
	}
	if reads {
		m.found = append(m.found, n.Pos())
	}
	return true
}

// messageReads returns the tests of message text in a file, by function. source is nil to read the file.
func messageReads(t *testing.T, file string, source any) map[string]token.Position {
	t.Helper()
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	reads := map[string]token.Position{}
	for _, d := range parsed.Decls {
		name := "var"
		if f, is := d.(*ast.FuncDecl); is {
			name = f.Name.Name
		}
		var m messageReader
		ast.Inspect(d, m.visit)
		if len(m.found) > 0 {
			reads[name] = positions.Position(m.found[0])
		}
	}
	return reads
}

func TestNoDecisionByMessageText(t *testing.T) {
	unused := slices.Clone(mayReadMessages)
	for _, r := range rooms(t) {
		for _, file := range r.GoFiles {
			if isTestSupport(r.ImportPath) {
				continue
			}
			for function, at := range messageReads(t, filepath.Join(r.Dir, file), nil) {
				name := path.Base(r.ImportPath) + "." + function
				unused = slices.DeleteFunc(unused, func(other string) bool { return other == name })
				if !slices.Contains(mayReadMessages, name) {
					t.Errorf("%v: %s looks into a message; give the error a reason from package errreason", at, name)
				}
			}
		}
	}
	if len(unused) > 0 {
		t.Errorf("remove %q from mayReadMessages", unused)
	}
}

func TestMessageReadsAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`_ = strings.HasPrefix(err.Error(), "unknown ")`:                       1,
		`text := err.Error(); _ = func() { _ = strings.Contains(text, part) }`: 1,
		`_ = strings.Contains(strings.ToLower(said.Message()), "x")`:           1,
		`_ = placeIn().FindStringSubmatch(f.What)`:                             1,
		`_ = err.Error() == "EOF"`:                                             1,
		`switch err.Error() {}`:                                                1,
		`_ = strings.Contains(warning.Text, "x")`:                              1,
		`_ = strings.HasPrefix(f.File, "log/"); print(err.Error())`:            0,
	} {
		if got := len(messageReads(t, "p.go", "package p; func f() {"+body+"}")); got != want {
			t.Errorf("%s: found %d, expected %d", body, got, want)
		}
	}
}

func TestEveryReasonCrossesTheNetwork(t *testing.T) {
	source, err := os.ReadFile("internal/format/errreason/errreason.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`Reason = "(.+?)"`).FindAllStringSubmatch(string(source), -1) {
		if len(errreason.Parse(m[1])) != 1 {
			t.Errorf("%s is missing from the list of all reasons", m[1])
		}
	}
}
