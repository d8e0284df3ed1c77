package server

// This file warns the caller of a rule or a grant that was accepted, but probably covers something else than was meant.

import (
	"context"
	"iter"
	"strconv"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server/routes"
	"graven/internal/server/ruleadvice"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// maxWarningBytes keeps the header of a response within what proxies and gRPC clients accept.
const maxWarningBytes = 2 << 10

// warnCaller adds warnings to the header of the response, which must not have begun.
func warnCaller(ctx context.Context, texts ...string) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok || b.patient || len(texts) == 0 {
		return
	}
	b.checking.Lock()
	defer b.checking.Unlock()
	header := b.reader.Header()
	for _, text := range texts {
		if len(strings.Join(header[routes.WarningHeader], "")) > maxWarningBytes {
			header.Add(routes.WarningHeader, "further warnings are not shown")
			return
		}
		header.Add(routes.WarningHeader, printableASCII(text))
	}
}

// printableASCII escapes what gRPC does not allow in metadata.
func printableASCII(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r >= ' ' && r <= '~' {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return out.String()
}

func catalogOf(v *vault.Vault) ruleadvice.Catalog {
	return func(prefix []byte) iter.Seq2[ledger.Entry, error] {
		return v.View().In(record.SpaceSQL).List(ledger.Query{Prefix: prefix, Limit: 1})
	}
}

func grantWarnings(v *vault.Vault, g Grant) (warnings []string) {
	if g.Prefix != "" { // a request cannot tell an empty prefix from none
		warnings = append(keyprefix.RuleWarnings(g.Prefix), ruleadvice.Prefix(v.View().List, g.Prefix)...)
	}
	for _, t := range canonicalTables(g.Tables) {
		warnings = append(warnings, catalogOf(v).GrantedTable(t.Table)...)
	}
	return warnings
}

func scopeWarnings(v *vault.Vault, s retention.Scope) []string {
	if s, _ = s.Dates(); s.Kind == retention.OfTable {
		return catalogOf(v).Table(s.Value)
	}
	return nil
}

// changeWarnings returns those for a request of the retention service.
func changeWarnings(v *vault.Vault, m changeRequest) []string {
	switch m := m.(type) {
	case *ledgerpb.ReleaseHoldRequest: // it names a rule that exists
	case interface{ GetScope() *ledgerpb.Scope }:
		return scopeWarnings(v, retentionwire.FromScope(m.GetScope()))
	}
	return nil
}
