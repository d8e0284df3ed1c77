package trust

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/proof/timed"
)

// anchorDemand has the flags of verify that require an anchor.
type anchorDemand struct {
	key, policy string
	clock       bool
}

func (d *anchorDemand) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&d.key, "anchor-key", "", "require an anchor in the log with this verifier key, or @FILE")
	f.StringVar(&d.policy, "anchor-policy", "", "require an anchor in a log of this witness policy file, cosigned by its quorum")
	f.BoolVar(&d.clock, "anchor-clock", false, "the anchor's log is a Graven vault, and you trust its clock")
}

// read returns nil if no anchor is required.
func (d anchorDemand) read(ctx context.Context, a *cli.App) (t *anchor.Trust, err error) {
	t = &anchor.Trust{Clock: d.clock}
	switch {
	case d.key != "" && d.policy != "":
		return nil, cli.Usage("--anchor-key and --anchor-policy cannot be used together; list the log in the policy")
	case d.policy != "":
		t.Witnesses, err = a.ReadPolicy(ctx, d.policy)
		return t, err
	case d.key != "":
		key, err := readAnchorKey(ctx, a, d.key)
		t.Logs = []proof.VKey{key}
		return t, err
	case d.clock:
		return nil, cli.Usage("--anchor-clock requires --anchor-key or --anchor-policy")
	}
	return nil, nil
}

func readAnchorKey(ctx context.Context, a *cli.App, given string) (proof.VKey, error) {
	text, err := a.ReadVKey(ctx, given, proof.TypeEd25519)
	if err != nil {
		return proof.VKey{}, err
	}
	key, err := proof.ParseVKey(text)
	if err != nil {
		return key, cli.Usage("--anchor-key: %w", err)
	}
	if key.Type() != proof.TypeEd25519 {
		return key, cli.Usage("--anchor-key %s: this is a cosigner's key; expected the other log's Ed25519 key", key.KeyName())
	}
	return key, nil
}

// timeDemand is the outside evidence that a proof must have. A nil field requires nothing.
type timeDemand struct {
	roots  []*x509.Certificate
	anchor *anchor.Trust
}

func readTimeDemand(ctx context.Context, a *cli.App, o verifyOptions) (d timeDemand, err error) {
	if d.roots, err = cli.ReadTSARoots(ctx, o.tsaRoots...); err == nil {
		d.anchor, err = o.anchor.read(ctx, a)
	}
	return d, err
}

func (d timeDemand) any() bool { return d.roots != nil || d.anchor != nil }

// timeVerdict is what verify prints about a stamp and an anchor. The items are nil for what the proof does not have.
type timeVerdict struct {
	says          []string
	stamp, anchor map[string]any
	age           map[string]any // of --max-age
}

func (v *timeVerdict) say(format string, args ...any) {
	v.says = append(v.says, fmt.Sprintf(format, args...))
}

// addTo adds the verdict to the JSON of the answer.
func (v *timeVerdict) addTo(out map[string]any) {
	if v.stamp != nil {
		out["stamp"] = v.stamp
	}
	if v.anchor != nil {
		out["anchor"] = v.anchor
	}
	if v.age != nil {
		out["age"] = v.age
	}
	if v.says != nil {
		out["time_says"] = v.says
	}
}

func (d timeDemand) check(r *timed.Result, now time.Time) (v timeVerdict, err error) {
	if d.roots != nil {
		err = v.checkStamp(r, d.roots, now)
	} else if r.HasStamp() {
		v.stamp = map[string]any{"checked": false}
		v.say("The proof has a time stamp, but its time was not checked. To check it, give the authority's root certificate with --tsa-root.")
	}
	if err == nil && d.anchor != nil {
		err = v.checkAnchor(r, *d.anchor)
	} else if r.HasAnchor() {
		v.anchor = map[string]any{"checked": false}
		v.say("The proof has an anchor, but it was not checked. To check it, give the other log's verifier key with --anchor-key.")
	}
	return v, err
}

func datedItem(d timed.Dated) map[string]any {
	item := map[string]any{"checked": true, "dates": strings.TrimSuffix(d.What, ","), "size": d.Size}
	if d.State > 0 {
		item["state"] = d.State
	}
	return item
}

// sayLimit says what a time does not prove.
func (v *timeVerdict) sayLimit(d timed.Dated) {
	if d.State > 0 {
		v.say("That time is an upper bound for that state. Not proven: that the state was still current then, or when any later record was written.")
	} else {
		v.say("That time is an upper bound. Not proven: how much earlier it was written, or that nothing had replaced it by then.")
	}
}

func (v *timeVerdict) checkStamp(r *timed.Result, roots []*x509.Certificate, now time.Time) error {
	s, err := r.CheckStamp(roots, now)
	switch {
	case errors.Is(err, timed.ErrNoStamp):
		return cli.WithHint(err, "Create the proof with ", notice.Run("graven prove --stamped"), ". If the vault has no stamp for it yet, that command says what to do.")
	case err != nil:
		return cli.WithHint(err, "The claim is valid, but its time is not proven. Give --tsa-root for each authority that has stamped or renewed it, former ones too. If it was renewed since, create the proof again.")
	}
	v.stamp = datedItem(s.Dated)
	v.stamp["time"], v.stamp["authority"], v.stamp["expires"] = cli.FormatTime(s.Time), s.Authority, cli.FormatTime(s.Expires)
	v.stamp["stamps"], v.stamp["hash"] = s.Stamps, s.Hash
	v.say("Time stamp: %s existed at %s according to %s.", s.What, cli.FormatTime(s.Time), s.Source())
	v.sayLimit(s.Dated)
	v.say("The stamp in this file is valid until %s. Revocation of certificates was not checked.", cli.FormatTime(s.Expires))
	return nil
}

func (v *timeVerdict) checkAnchor(r *timed.Result, t anchor.Trust) error {
	a, err := r.CheckAnchor(t)
	switch {
	case errors.Is(err, timed.ErrNoAnchor):
		return cli.WithHint(err, "Create the proof with ", notice.Run("graven prove --anchored"), ". If the vault has no anchor for it yet, that command says what to do.")
	case errors.Is(err, proof.ErrSignature):
		return cli.WithHint(err, "The claim is valid, but its anchor is not proven. Give the key that the other log had when it took the anchor; ", notice.Run("graven anchor list -o json"), " shows which one that was.")
	case err != nil:
		return err
	}
	v.anchor = datedItem(a.Dated)
	v.anchor["log"], v.anchor["log_size"], v.anchor["index"] = a.Log.Origin, a.Log.Size, a.Index
	v.say("Anchor: %s is covered by the checkpoint of size %d, which is entry %d of the log %q.", a.What, a.Size, a.Index, a.Log.Origin)
	if !a.Witnessed.IsZero() {
		v.anchor["witnessed"], v.anchor["witnesses"] = cli.FormatTime(a.Witnessed), a.Witnesses
		v.say("It existed at %s according to the quorum of your anchor policy: %s.", cli.FormatTime(a.Witnessed), strings.Join(a.Witnesses, ", "))
	}
	if !a.Recorded.IsZero() {
		v.anchor["recorded"] = cli.FormatTime(a.Recorded)
		v.say("It existed at %s according to the log %q. That time is that log's own claim.", cli.FormatTime(a.Recorded), a.Log.Origin)
	}
	switch {
	case !a.Witnessed.IsZero() || !a.Recorded.IsZero():
		v.sayLimit(a.Dated)
	case a.Record:
		v.say("No time is proven. If that log is a Graven vault whose clock you trust, add --anchor-clock for the time of its record.")
	default:
		v.say("No time is proven, because that log's entries have none. If witnesses cosign it, name those that you trust with --anchor-policy.")
	}
	return nil
}

// timeFlags returns the flags with which verify checks the stamp and the anchor of a proof, each after a space.
func timeFlags(file []byte) (flags string) {
	f, err := timed.Parse(file)
	if err != nil { // an ordinary proof
		return ""
	}
	if f.Stamp != nil {
		flags = " --tsa-root ROOTFILE"
	}
	if f.Anchor != nil {
		flags += " --anchor-key @ANCHORFILE"
	}
	return flags
}
