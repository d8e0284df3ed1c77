package admin

// graven status names the problems of the other vaults, and with --check turns all of them into an exit code.

import (
	"fmt"
	"io"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

func describeProblem(p target.Problem) notice.Notice {
	if p.Vault == "" {
		return notice.Of("the list of vaults: ", p.Text).Map(cli.OneLine)
	}
	return notice.Sprintf("vault %s, %s: %s", p.Vault, p.Kind, p.Text).InVault(p.Vault).Map(cli.OneLine)
}

// printOtherProblems leaves out what only another process knows, because the chosen vault's lines say that.
func printOtherProblems(w io.Writer, chosen string, problems []target.Problem) {
	const most = 20
	problems = slices.DeleteFunc(slices.Clone(problems), func(p target.Problem) bool { return p.Vault == chosen || p.Unknown && p.Kind != "vault" })
	for _, p := range problems[:min(most, len(problems))] {
		cli.Fprintf(w, "problem    %s\n", describeProblem(p))
	}
	if len(problems) > most {
		fmt.Fprintf(w, "problem    %d more; -o json lists all\n", len(problems)-most)
	}
}

// verdictOn names the worst of the problems. What could not be checked is not taken for healthy.
func verdictOn(problems []target.Problem) error {
	for _, v := range []struct {
		applies func(target.Problem) bool
		kind    error
		text    string
	}{
		{func(p target.Problem) bool { return p.Damage }, cli.ErrDamage, "the store is damaged"},
		{func(p target.Problem) bool { return !p.Unknown }, base.ErrBusy, "the store needs attention"},
		{func(p target.Problem) bool { return p.Unknown }, base.ErrBusy, "not everything could be checked"},
	} {
		if i := slices.IndexFunc(problems, v.applies); i >= 0 {
			problem := describeProblem(problems[i])
			return cli.WithHint(notice.With(&target.AnsweredError{Text: v.text + ": " + problem.Text, Kind: v.kind}, problem.Commands), "")
		}
	}
	return nil
}
