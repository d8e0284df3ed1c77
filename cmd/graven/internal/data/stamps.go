package data

// This file says in words what the keys of time stamps mean; see package stampkeys.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// stampText describes an op that writes a key of time stamps. It is empty for any other op, and for a key that it does
// not know.
func stampText(op *record.Op) string {
	if !stampkeys.Writes(op) {
		return ""
	}
	key := string(op.Key)
	if op.Kind != record.OpPut {
		return map[string]string{stampkeys.Settings: "stop time stamps", stampkeys.Anchoring: "stop anchoring"}[key]
	}
	if to, at, ok := stampkeys.ParseStamp(key); ok && to > 0 {
		return fmt.Sprintf("time stamp for the records up to %d, dated %s", to-1, cli.FormatTime(at))
	}
	if at, ok := stampkeys.ParseSeconds(strings.TrimPrefix(key, stampkeys.ExpiryPrefix)); ok {
		return "note that a certificate of the time stamp expires at " + cli.FormatTime(at)
	}
	if number, ok := renewalNumber(key, stampkeys.RenewalPrefix); ok {
		return fmt.Sprintf("renewal %d of the time stamps", number)
	}
	if number, ok := renewalNumber(key, stampkeys.PagePrefix); ok {
		return fmt.Sprintf("a page of hashes for renewal %d of the time stamps", number)
	}
	if strings.HasPrefix(key, stampkeys.TablePrefix) {
		return "the hashes that the time stamp covers"
	}
	if sum, ok := strings.CutPrefix(key, stampkeys.CRLPrefix); ok {
		return "keep the certificate revocation list sha256:" + cli.OneLine(sum)
	}
	if strings.HasPrefix(key, stampkeys.Prefix+"anchor/") {
		return "anchor in another log; see graven anchor list"
	}
	return map[string]string{
		stampkeys.Settings:  "set the time-stamp settings",
		stampkeys.Anchoring: "set the anchoring settings",
		stampkeys.Head:      "mark the time stamp as the newest",
	}[key]
}

func renewalNumber(key, prefix string) (uint64, bool) {
	rest, found := strings.CutPrefix(key, prefix)
	digits, _, _ := strings.Cut(rest, "/")
	number, err := strconv.ParseUint(digits, 16, 32)
	return number, found && err == nil
}

// isSeal reports whether an op stores a token.
func isSeal(op *record.Op) bool {
	key := string(op.Key)
	return stampkeys.Writes(op) && (strings.HasPrefix(key, stampkeys.StampPrefix) || strings.HasPrefix(key, stampkeys.RenewalPrefix))
}

// stampsSummary sums up a transaction that stores a token. It is empty for any other.
func stampsSummary(ops []record.Op) string {
	i := slices.IndexFunc(ops, func(op record.Op) bool { return isSeal(&op) })
	if i < 0 || !stampkeys.OnlyBookkeeping(ops) {
		return ""
	}
	return stampText(&ops[i])
}

// stampValue says what the settings or a token's seal hold, to follow [stampText]. It is empty for other values, and if
// the caller may not read the value.
func stampValue(w target.View, seq uint64, number int, op *record.Op) (string, error) {
	const most = 1 << 20 // more than either can have
	if !op.HasValue() || op.Size > most || !isSeal(op) && string(op.Key) != stampkeys.Settings {
		return "", nil
	}
	var text strings.Builder
	v, err := w.ValueOf(seq, number, op)
	if err == nil {
		_, err = v.WriteTo(&text)
	}
	if errors.Is(err, base.ErrDenied) {
		return "", nil
	}
	var held struct {
		stamping.Settings
		stamping.Stamp
		Reason string `json:"reason"`
	}
	if err != nil || json.Unmarshal([]byte(text.String()), &held) != nil {
		return "", err
	}
	if isSeal(op) {
		return fmt.Sprintf(": %s, %s, records %d to %d, at %s by %s (%s)",
			held.Kind, held.Hash, held.From, held.To-1, cli.FormatTime(held.Time), held.Authority, held.URL), nil
	}
	var parts []string
	for _, a := range held.Authorities {
		parts = append(parts, a.URL)
	}
	if parts = append(parts, fmt.Sprintf("every %v", held.Every())); held.Reason != "" {
		parts = append(parts, fmt.Sprintf("reason %q", held.Reason))
	}
	return ": " + strings.Join(parts, ", "), nil
}
