package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/retain"
	"graven/internal/testkit/suggested"
)

// sourceMessage is a string of the product. What is filled in when it is printed is a word such as X0X.
type sourceMessage struct {
	at     token.Position
	text   string
	filled []string // the expression for each such word; empty for a number
	isHelp bool
	callee string // the function whose argument it is
}

var (
	formatVerb = regexp.MustCompile(`%(?:\[(\d+)\])?[-+#0-9.]*([a-zA-Z%])`)
	filledWord = regexp.MustCompile(`X(\d+)X`)
	notProduct = regexp.MustCompile(`^(\..+|bench|deploy/sel4|internal/test(kit|s)|.*/testdata|.*/node_modules)$`)
)

func (m *sourceMessage) fill(expression string) string {
	m.filled = append(m.filled, expression)
	return fmt.Sprintf("X%dX", len(m.filled)-1)
}

// join follows a concatenation. It returns the parts that are no literals.
func (m *sourceMessage) join(e ast.Expr) (others []ast.Expr) {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return append(m.join(e.X), m.join(e.Y)...)
		}
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		m.text += text
		return nil
	}
	m.text += m.fill(types.ExprString(e))
	return []ast.Expr{e}
}

func (m *sourceMessage) format(args []ast.Expr) {
	next := 0
	m.text = formatVerb.ReplaceAllStringFunc(m.text, func(verb string) string {
		parts := formatVerb.FindStringSubmatch(verb)
		if n, err := strconv.Atoi(parts[1]); err == nil {
			next = n - 1
		}
		if parts[2] == "%" || next >= len(args) {
			return verb
		}
		next++
		if parts[2] == "d" {
			return m.fill("")
		}
		return m.fill(types.ExprString(args[next-1]))
	})
}

// messagesIn returns the strings of a file that have the program's name.
func messagesIn(positions *token.FileSet, file *ast.File) (messages []sourceMessage) {
	var walk func(n ast.Node, isHelp bool)
	walk = func(n ast.Node, isHelp bool) {
		following, callee := map[ast.Node][]ast.Expr{}, map[ast.Node]string{}
		ast.Inspect(n, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if key := types.ExprString(n.Key); !isHelp && listsFlag("Use Short Long Example", key) {
					walk(n.Value, true)
					return false
				}
			case *ast.CallExpr:
				for i, arg := range n.Args {
					following[arg], callee[arg] = n.Args[i+1:], types.ExprString(n.Fun)
				}
			case *ast.BinaryExpr, *ast.BasicLit:
				if b, is := n.(*ast.BinaryExpr); is && b.Op != token.ADD {
					return true
				}
				m := sourceMessage{at: positions.Position(n.Pos()), isHelp: isHelp, callee: callee[n]}
				for _, other := range m.join(n.(ast.Expr)) {
					walk(other, isHelp)
				}
				if m.format(following[n]); strings.Contains(m.text, "graven ") {
					messages = append(messages, m)
				}
				return false
			}
			return true
		})
	}
	walk(file, false)
	return messages
}

func sourceMessages(t *testing.T) (messages []sourceMessage) {
	t.Helper()
	const top = "../.."
	positions := token.NewFileSet()
	err := filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		relative := filepath.ToSlash(strings.TrimPrefix(name, top+string(filepath.Separator)))
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != top && notProduct.MatchString(relative):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		if err == nil {
			messages = append(messages, messagesIn(positions, file)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return messages
}

var (
	// notACommand matches the first lines of stored files, and other strings that only begin like a command.
	notACommand = regexp.MustCompile(`^graven (\w+( \w+)* v?1\b|(index|state|renaming|tenant) |(serve --check\n|backup|ingest|version|events set|manual)$)|wasmimport|hashtextextended`)
	// mentionCue is the end of the text before a command that the reader is not asked to run.
	mentionCue = regexp.MustCompile("(?i)(\\b(that|which|what|while|when|is|a|the|by|of|as|if|so|from|for|in|to|on|only|another|let|lets|schema|between|after|before|once|running|it|requires|but|start)|X\\d+X)[ \"`]*$")
	// safeWord matches the expressions that give one word of a shell: quoted names, and the names of vaults, classes,
	// streams and nodes, which have no special characters.
	safeWord = regexp.MustCompile(`^$|Quoted?\(|(?i)(vault|bucket|class|stream|node|page)(\.Name)?(\(\))?$|^(\w+\.)?[nN]ame(\(\))?$`)
	// builtWords are constants, or variables that hold quoted words or further text.
	builtWords = strings.Fields(`events.Prefix flag publicKey source store still demands word dir roles expires commandName(cmd) strings.Join(words,"")`)
	// incomplete has the beginnings of strings whose commands lack arguments. The first two are released results on
	// standard output, and the third is continued by its users.
	incomplete = regexp.MustCompile(`^(proposed: have |Other signatures on the checkpoint|graven retention approve $)`)
)

// anyValue ignores what a flag's parser refuses, because the values in a message are placeholders.
type anyValue struct{ pflag.Value }

func (v anyValue) Set(text string) error {
	_ = v.Value.Set(text)
	return nil
}

func commandTree(t *testing.T) *cobra.Command {
	root := rootCommand(&cli.App{})
	root.SetContext(t.Context())
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}

// checkSuggestion gives a command to the real parser.
func checkSuggestion(root *cobra.Command, c suggested.Command) error {
	words := slices.DeleteFunc(slices.Clone(c.Words), func(word string) bool { return word == "..." || strings.ContainsAny(word, "[]") })
	cmd, rest, err := root.Find(words)
	if err != nil || cmd == root && !c.Has("read-for") {
		return fmt.Errorf("no such command (%v)", err)
	}
	cmd.InitDefaultHelpFlag()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.InheritedFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if flags.Lookup(f.Name) == nil && !f.Hidden {
				flags.AddFlag(&pflag.Flag{Name: f.Name, Shorthand: f.Shorthand, NoOptDefVal: f.NoOptDefVal, Value: anyValue{f.Value}})
			}
		})
	}
	if err := flags.Parse(rest); err != nil {
		// Prose may name a flag without its value, but no flag can be added after that.
		if _, lacksValue := err.(*pflag.ValueRequiredError); !lacksValue || !c.Mention && usesFlag(cmd, "store", false) && cmd.Name() != "serve" { //nolint:errorlint // pflag does not wrap
			return err
		}
		return nil
	}
	var unused error
	flags.Visit(func(f *pflag.Flag) {
		if own := cmd.Flag(f.Name); !affects(own, cmd) {
			unused = fmt.Errorf("--%s has no effect", f.Name)
		}
	})
	switch {
	case unused != nil || c.Mention || c.Has("help"):
		return unused
	case cmd.Name() == "manual" && flags.NArg() == 1 && !filledWord.MatchString(flags.Arg(0)) && flags.Arg(0) != "PAGE":
		var out strings.Builder
		if code := run(root.Context(), words, strings.NewReader(""), &out, &out); code != cli.ExitOK {
			return fmt.Errorf("exit code %d: %s", code, &out)
		}
	case !slices.ContainsFunc(flags.Args(), filledWord.MatchString):
		return cmd.ValidateArgs(flags.Args())
	}
	return nil
}

// TestSuggestedCommandsParse checks every command that a string of the product names, in messages and in help texts.
func TestSuggestedCommandsParse(t *testing.T) {
	t.Parallel()
	root := commandTree(t)
	checked := 0
	for _, m := range sourceMessages(t) {
		if notACommand.MatchString(m.text) {
			continue
		}
		for _, c := range suggested.Find(root, m.text) {
			before, command := m.text[:c.Start], m.text[c.Start:c.End]
			if c.Target == root && len(c.Words) == 0 && (c.Mention || strings.Contains(m.at.Filename, "envelope")) { // the program: "this version of graven does not know"
				continue
			}
			checked++
			if m.isHelp {
				c.Mention = c.Mention || !strings.HasSuffix(before, "  ")
			} else if c.Mention && !mentionCue.MatchString(before) && !strings.Contains(m.text[c.End:], " again") {
				t.Errorf("%v: %q is neither suggested nor mentioned after %q, so it would not get the flags of the run", m.at, command, before[max(0, len(before)-20):])
			}
			c.Mention = c.Mention || incomplete.MatchString(m.text)
			c.Words = append(c.Words, strings.Fields(c.Missing())...)
			if err := checkSuggestion(commandTree(t), c); err != nil {
				t.Errorf("%v: %s: %v", m.at, command, err)
			}
			for _, match := range filledWord.FindAllStringSubmatch(command, -1) {
				if i, _ := strconv.Atoi(match[1]); !m.isHelp && !safeWord.MatchString(m.filled[i]) && !slices.Contains(builtWords, strings.ReplaceAll(m.filled[i], " ", "")) {
					t.Errorf("%v: %s: %s is not quoted", m.at, command, m.filled[i])
				}
			}
		}
	}
	t.Logf("checked %d commands", checked)
	if checked < 800 {
		t.Errorf("found only %d commands in the source", checked)
	}
}

var (
	// printsAsItIs matches the calls whose text the command never completes: logs, and the help of flags.
	printsAsItIs = regexp.MustCompile(`(?i)log(ger)?(\(\w\))?\.(Warn|Error|Info)$|Var$|^f\.String$`)
	// uncompleted matches the files with commands that are printed as they are: answers to other programs' clients, help,
	// stored texts, and lines of results that scripts compare.
	uncompleted = regexp.MustCompile(`/(` + strings.Join([]string{
		`internal/server/s3/.*`, `tenants/.*`, `mirror/.*`, `sql/(changes/detail|bind/eventfields|leftout/leftout|prove|syntax/copy|users)`,
		`graven/help`, `demo/.*`, `fetchcmd/command`, `ingestcmd/(immudb|postgres)`,
		`damage/register`, `errkind/errkind`, `s3bucket/replace`, `repair/mark`, `prove/chain`,
		`admin/(neworigin|restorepartial)`, `data/(diff|stamps)`, `serve/(check|checkstore|nodemanage|tenants_evict_linux|tenants_linux)`, `safeguards/lacks`,
	}, "|") + `)\.go$`)
)

// TestSuggestedCommandsAreData finds the commands that would not get the store and the vault of the run.
func TestSuggestedCommandsAreData(t *testing.T) {
	t.Parallel()
	root, typed := commandTree(t), 0
	for _, m := range sourceMessages(t) {
		if strings.HasSuffix(m.callee, ".Run") {
			typed++
			continue
		}
		if m.isHelp || m.text == retain.ApproveCommand || notACommand.MatchString(m.text) || printsAsItIs.MatchString(m.callee) || uncompleted.MatchString(filepath.ToSlash(m.at.Filename)) {
			continue
		}
		for _, c := range suggested.Find(root, m.text) {
			if !c.Mention && c.Target.HasParent() && !c.Has("help") && (usesFlag(c.Target, "store", false) || usesFlag(c.Target, "server", true)) {
				t.Errorf("%v: write %q with Run of package notice", m.at, m.text[c.Start:c.End])
			}
		}
	}
	if typed < 300 {
		t.Errorf("found only %d calls of Run", typed)
	}
}
