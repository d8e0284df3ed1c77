package notice

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func withStore(Command) string { return " --store s" }

func TestCommandsSurviveWrapping(t *testing.T) {
	inner := fmt.Errorf("%w: run %w", io.EOF, Run("graven key"))
	err := errors.Join(inner, fmt.Errorf("or %w", Sprintf("try %s", Run("graven keyring forget %s", "'a b'"))))
	got := Of("failed: ", err).Extend(withStore).Text
	if want := "failed: EOF: run graven key --store s\nor try graven keyring forget 'a b' --store s"; got != want || !errors.Is(err, io.EOF) {
		t.Errorf("got %q, expected %q", got, want)
	}
}

func TestEqualCommandsKeepTheirVaults(t *testing.T) {
	check := Run("graven check")
	both := Join([]Notice{check.InVault("a"), check.InVault("b").InVault("c"), check}, "; ")
	got := both.Extend(func(c Command) string { return "@" + c.Vault }).Text
	if want := "graven check@a; graven check@b; graven check@"; got != want || check.Commands[0].Vault != "" {
		t.Errorf("got %q, expected %q", got, want)
	}
}

func TestShortenedMessageKeepsItsOtherCommands(t *testing.T) {
	n := Notice{Text: "… or graven check", Commands: FromLines("graven repair\ngraven check")}
	if got := n.Extend(withStore).Text; got != "… or graven check --store s" {
		t.Errorf("got %q", got)
	}
}

func TestReplaceKeepsTheCause(t *testing.T) {
	general, special := Of("run ", Run("graven a")), Of("use ", Run("graven b"))
	err := Replace(fmt.Errorf("%w; %w", io.EOF, general), general, special)
	if got := Of(err).Extend(withStore).Text; got != "EOF; use graven b --store s" || !errors.Is(err, io.EOF) {
		t.Errorf("got %q", got)
	}
	if Replace(io.EOF, general, special) != io.EOF {
		t.Error("an error without that advice was changed")
	}
}

type report struct {
	Warnings []Notice `json:"warnings"`
	Inner    *report  `json:"inner,omitempty"`
}

func TestJSONKeepsTextsAndGainsKinds(t *testing.T) {
	sent := report{[]Notice{Of("<plain>"), Clock.Of("run ", Run("graven a"))}, &report{Warnings: []Notice{{Kind: OtherVault, Text: "there", Vault: "hr"}}}}
	text, err := json.Marshal(WithDetails(sent))
	var texts struct{ Warnings []string }
	if err := errors.Join(err, json.Unmarshal(text, &texts)); err != nil || !slices.Equal(texts.Warnings, []string{"<plain>", "run graven a"}) {
		t.Fatalf("%s: %v", text, err)
	}
	const details = `"notices":[{"kind":"clock","text":"run graven a","commands":[{"line":"graven a"}]},{"kind":"other-vault","text":"there","vault":"hr"}]}`
	var received report
	if err := Unmarshal(text, &received); err != nil || !reflect.DeepEqual(received, sent) || !strings.HasSuffix(string(text), details) {
		t.Errorf("%s\ngave %#v (%v)", text, received, err)
	}
	if text, _ := json.Marshal(WithDetails(report{Warnings: Plain([]string{"x"})})); string(text) != `{"warnings":["x"]}` {
		t.Errorf("a report without kinds: %s", text)
	}
}

// withheld hides the message of its cause.
type withheld struct{ error }

func (withheld) Error() string   { return "denied" }
func (w withheld) Unwrap() error { return w.error }

func TestHeader(t *testing.T) {
	command := Run("graven history 'Müller, 100%%'")
	if got := Parse(Format(Of(command, " or ", Run("graven list")))); !slices.Equal(got, FromLines(command.Text+"\ngraven list")) {
		t.Errorf("got %q", got)
	}
	if got := Format(withheld{command}); got != "" {
		t.Errorf("the header discloses %q", got)
	}
	for length, sent := range map[int]bool{maxHeader: true, maxHeader + 1: false} {
		if got := Format(Run("%s", strings.Repeat("a", length))); (got != "") != sent {
			t.Errorf("a command of %d bytes: the header has %d", length, len(got))
		}
	}
}
