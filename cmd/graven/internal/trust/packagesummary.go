package trust

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/oversight/pack"
	packverify "graven/internal/oversight/pack/verify"
)

// packageSummary is the verdict on a valid package, for a reader who knows nothing of proofs.
// internal/console/verifier/check/verdict.js says the same in browsers.
type packageSummary struct {
	*packverify.Result
	basis         string   // where the vault's key came from
	cosigners     []string // the names of those whose cosignatures were verified
	stampsTrusted bool     // the time stamps lead to a root that the user chose
}

// printPackageSummary writes the verdict for a terminal. details begin with [packverify.Result.Says].
func printPackageSummary(w io.Writer, a *cli.App, r *packverify.Result, t trust, o verifyOptions, details []string) {
	s := packageSummary{Result: r, basis: "the verifier key that you entered", stampsTrusted: len(o.tsaRoots) > 0}
	if t.policy != nil {
		s.basis = "your witness policy"
	}
	for _, c := range r.Proof.Cosigners() {
		s.cosigners = append(s.cosigners, c.Key.Name())
	}
	section := func(title, indent string, lines []string) {
		fmt.Fprintln(w, a.Bold(title))
		for _, line := range lines {
			fmt.Fprintln(w, indent+cli.OneLine(line))
		}
	}
	headline := "Verified, but with reservations"
	if s.isSealed() {
		headline = "Verified as genuine"
	}
	section(headline, "", s.sentences())
	section("\nLeft out or not checked", "- ", s.caveats())
	// The first detail names the selection, which the summary has done.
	position := fmt.Sprintf("Up to record %d: %s. Check that this is what you asked for.", r.Report.Position, cli.PackageCounts(r.Report))
	section("\nDetails", "- ", append([]string{position}, details[1:]...))
	t.sayCosigned(w, r.Proof)
}

func (s packageSummary) isSealed() bool { return s.Signed && s.Report.Complete }

// amount counts the documents if the package has nothing else. The report counts only keys with their whole history, and
// does not tell documents from batches of events.
func (s packageSummary) amount() string {
	if s.Events != nil {
		return groupedCount(s.Events.Matches, "event")
	}
	r, files := s.Report, groupedCount(s.Report.Values, "file")
	chosen, prefix := r.Selection, string(r.Selection.Prefix)
	mayHaveEvents := strings.HasPrefix("events/", prefix) || strings.HasPrefix(prefix, "events/")
	isNarrower := chosen.Hold != "" || chosen.Pseudonym != "" || !chosen.Dates.IsZero()
	switch {
	case r.Keys == 0 || mayHaveEvents || isNarrower || len(chosen.Tables) > 0:
		return files + ", counting versions and notes such as reasons"
	case r.Keys == 1:
		return "1 document, with its versions and notes in " + files
	}
	return groupedCount(r.Keys, "document") + " including any deleted ones, with their versions and notes in " + files
}

// sentences says what the package holds, that it is intact, and whom that rests on.
func (s packageSummary) sentences() []string {
	intact := "Its records are intact: each is exactly as the vault stored it."
	if s.isSealed() {
		intact = "It is intact: nothing was changed, added or removed."
	}
	origin := s.Report.Checkpoint.Origin
	noun, signers := "signature", []string{"the vault " + strconv.Quote(origin)}
	for i, name := range s.cosigners {
		if name != origin && !slices.Contains(s.cosigners[:i], name) {
			noun, signers = "signatures", append(signers, "the witness "+strconv.Quote(name))
		}
	}
	return []string{
		fmt.Sprintf("This package contains %s, as of %s UTC (%s).", describeSelection(s.Report.Selection), s.Report.Time.UTC().Format(time.DateTime), s.amount()),
		intact,
		fmt.Sprintf("This rests on the %s of %s, checked with %s.", noun, joinWithAnd(signers), s.basis),
	}
}

// caveats says what was left out or not checked.
func (s packageSummary) caveats() (caveats []string) {
	add := func(applies bool, sentence string) {
		if applies {
			caveats = append(caveats, sentence)
		}
	}
	r := s.Report
	add(!s.Signed, "The report is not signed, so anyone may have chosen what the package contains.")
	add(!r.Complete, "Not proven: that no record is missing. For that, ask for a package with the whole log.")
	add(r.Possible > 0, "Not proven: that the "+groupedCount(r.Possible, "event")+" in possible.jsonl happened within the dates.")
	add(r.Erased > 0, "Erased: the content of "+goneValues(r.Erased, r.Version)+". The vault has recorded each erasure.")
	add(r.Lost > 0, "Lost: the content of "+goneValues(r.Lost, r.Version)+". The vault has recorded each loss.")
	add(r.Omitted > 0, "Left out: "+groupedCount(r.Omitted, "change")+". The file omitted.jsonl lists each with the reason.")
	add(r.Stamped > 0 && !s.stampsTrusted, "Not checked: who issued the time stamps. That requires the root certificate of their authority.")
	add(s.Lapsed > 0, "Expired: the time stamps of "+groupedCount(s.Lapsed, "file")+".")
	return append(caveats, "Not checked: the times and authors that the vault states, that it indexed its records correctly, and that it shows everyone the same history.")
}

// describeSelection names what a selection selects, as the object of a sentence.
func describeSelection(s pack.Selection) string {
	if s.Events != nil {
		return s.Events.String()
	}
	var parts, dates []string
	if s.Hold != "" {
		parts = append(parts, "the records under legal hold for the matter "+strconv.Quote(s.Hold))
	}
	if s.Pseudonym != "" {
		parts = append(parts, "the records of the person with the pseudonym "+s.Pseudonym)
	}
	if s.Narrowed() {
		parts = append(parts, describePlaces(s))
	}
	const exact = "2006-01-02 15:04:05.999999999 MST"
	if !s.Dates.From.IsZero() {
		dates = append(dates, "on or after "+s.Dates.From.UTC().Format(exact))
	}
	if !s.Dates.Before.IsZero() {
		dates = append(dates, "before "+s.Dates.Before.UTC().Format(exact))
	}
	what := cmp.Or(strings.Join(parts, " in "), "all documents and tables")
	if len(dates) > 0 {
		what += ", limited to what was written " + joinWithAnd(dates)
	}
	if s.OwnDates {
		what += ", or is dated then by its writer"
	}
	return what
}

func describePlaces(s pack.Selection) string {
	var places, tables []string
	if len(s.Prefix) > 0 {
		prefix := string(s.Prefix)
		if !cli.Plain(strings.Trim(prefix, " ")) || strings.HasPrefix(prefix, cli.KeyPrefix) {
			prefix = cli.FormatKey(s.Prefix)
		}
		places = append(places, "the documents whose names begin with "+strconv.Quote(prefix))
	}
	for _, name := range s.Tables {
		tables = append(tables, strconv.Quote(name))
	}
	if len(tables) == 1 {
		places = append(places, "the table "+tables[0])
	} else if len(tables) > 1 {
		places = append(places, "the tables "+joinWithAnd(tables))
	}
	return joinWithAnd(places)
}

func joinWithAnd(items []string) string {
	if last := len(items) - 1; last > 0 {
		return strings.Join(items[:last], ", ") + " and " + items[last]
	}
	return strings.Join(items, "")
}

// goneValues counts values. A report does not tell documents from what accompanies them, or from version 5 on from single events.
func goneValues(n uint64, version int) string {
	switch {
	case version >= 5 && n == 1:
		return "1 event, version or note"
	case version >= 5:
		return groupedCount(n, "event") + ", versions or notes"
	case n == 1:
		return "1 version or note"
	}
	return groupedCount(n, "version") + " or notes"
}

// groupedCount returns a text such as "1 file" or "1,200 files".
func groupedCount(n uint64, noun string) string {
	digits := strconv.FormatUint(n, 10)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n != 1 {
		noun += "s"
	}
	return digits + " " + noun
}
