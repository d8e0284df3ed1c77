package timestamps

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// CheckOptions say how to check the stamps.
type CheckOptions struct {
	// Quick reads no values, and so does not compare them with the hash renewals.
	Quick bool
	// Progress receives how many of the stamped records are checked. It may be nil.
	Progress func(done, total uint64)
}

// CheckReport is the result of [Check].
type CheckReport struct {
	// Stamps counts the initial stamps and the renewals that were examined.
	Stamps int
	// Findings are the faults. The check ends after [MaxFindings].
	Findings []string
	// Notes are about stamps that are stored correctly, but that verifiers will refuse.
	Notes []string
}

// MaxFindings bounds [CheckReport.Findings].
const MaxFindings = 20

var errEnough = errors.New("there are enough findings")

// Check verifies all stamps and renewals of a view: that they cover the log without gaps, that each token verifies with the
// settings under which it was written, that what is recorded of it is true, and that it covers the records and values as
// they are. It contacts nobody, and holds one page of each renewal in memory. The error is for what kept it from checking.
//
// It assumes that the log and the values are intact, which [check.Run] establishes.
func Check(ctx context.Context, w *ledger.View, o CheckOptions) (*CheckReport, error) {
	c := &checker{Reader: NewReader(w), options: o, expiries: map[string]string{}, goodCRLs: map[string]bool{}}
	c.objects.view = c.view
	if first, err := c.view.NextWritten([]byte(stampkeys.Prefix)); err != nil || !bytes.HasPrefix(first, []byte(stampkeys.Prefix)) {
		return &c.report, err
	}
	err := c.found(c.run(ctx))
	if errors.Is(err, errEnough) {
		err = nil
	}
	return &c.report, cmp.Or(err, c.newer)
}

type checker struct {
	*Reader
	options CheckOptions
	report  CheckReport
	objects objectReader

	history  []settingsVersion // from the newest to the oldest
	expiries map[string]string // what the keys of expiry must be
	goodCRLs map[string]bool   // by the hashes of a CRL and a certificate
	newest   *seal             // of the initial stamps so far
	late     int               // initial stamps whose evidence was renewed too late
	newer    error             // about the first token with an unknown algorithm; the others are still checked
}

// settingsVersion is one version of the settings. A deleted one has no authorities.
type settingsVersion struct {
	seq         uint64
	authorities []stamping.Authority
	roots       [][]*x509.Certificate // of each authority
}

// found turns a fault into a finding, passes over an unknown algorithm, and returns any other error.
func (c *checker) found(err error) error {
	if errors.Is(err, errAlgorithm) {
		c.newer = cmp.Or(c.newer, err)
		return nil
	}
	if !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrInvalid) && !errors.Is(err, base.ErrFuture) {
		return err
	}
	if text := strings.TrimPrefix(err.Error(), base.ErrDamaged.Error()+": "); !slices.Contains(c.report.Findings, text) {
		c.report.Findings = append(c.report.Findings, text)
	}
	if len(c.report.Findings) == MaxFindings {
		return errEnough
	}
	return nil
}

func (c *checker) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{c.readHistory, c.checkRenewals, c.checkInitial} { // each needs those before
		if err := step(ctx); err != nil {
			return err
		}
	}
	if c.late > 0 {
		c.report.Notes = append(c.report.Notes, fmt.Sprintf("stamps that were renewed only after a certificate had expired, so that verifiers refuse their evidence: %d", c.late))
	}
	for _, step := range []func(context.Context) error{c.checkHeads, c.checkExpiries, c.checkWrittenOnce} {
		if err := c.found(step(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) readHistory(context.Context) error {
	for e, err := range c.view.History([]byte(stampkeys.Settings)) {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		v := settingsVersion{seq: e.Seq}
		if err == nil && e.Live {
			err = c.readSettings(e, &v)
		}
		if err := c.found(err); err != nil {
			return err
		}
		c.history = append(c.history, v)
	}
	return nil
}

func (c *checker) readSettings(e ledger.Entry, v *settingsVersion) error {
	text, err := c.bytesOf(e)
	if err != nil {
		return err
	}
	settings, err := parseSettings(text)
	if err != nil {
		return err
	}
	for _, a := range settings.Authorities {
		roots, err := a.Certificates()
		if err != nil {
			return malformed(stampkeys.Settings, err)
		}
		v.authorities, v.roots = append(v.authorities, a), append(v.roots, roots)
	}
	return nil
}

// checkToken verifies a token that was requested when the log had at least since records. The settings may have changed
// while the authority was asked, so any version from then on may be the one that accepted it.
func (c *checker) checkToken(s *seal, since uint64) error {
	token, err := tsa.Parse(s.Token)
	if err != nil {
		return malformed(s.key, err)
	}
	err = fmt.Errorf("the settings did not name its authority %.200q", s.URL)
	for _, v := range c.history {
		if v.seq > s.Seq {
			continue
		}
		if i := slices.IndexFunc(v.authorities, func(a stamping.Authority) bool { return a.URL == s.URL }); i >= 0 {
			if err = c.compareToken(s, token, &v.authorities[i], v.roots[i]); err == nil {
				return nil
			}
		}
		if v.seq < since {
			break
		}
	}
	return malformed(s.key, err)
}

func (c *checker) compareToken(s *seal, token *tsa.Token, a *stamping.Authority, roots []*x509.Certificate) error {
	chain, err := token.Verify(roots, token.Time)
	switch policy, _ := a.PolicyID(); { // with a malformed one, no token was requested
	case err != nil:
		return err
	case policy != nil && !policy.Equal(token.Policy):
		return fmt.Errorf("its token has the policy %v, not %v", token.Policy, policy)
	case !chain.Expires().Equal(s.Expires):
		return fmt.Errorf("it says that it expires at %s, but its certificates say %s", timeText(s.Expires), timeText(chain.Expires()))
	case chain.Name() != s.Authority:
		return fmt.Errorf("it names the authority %.200q, but its certificate is that of %q", s.Authority, chain.Name())
	}
	return c.checkCRLs(s, chain)
}

// checkRenewals verifies their tokens. Their pages are checked with the initial stamps that they cover.
func (c *checker) checkRenewals(ctx context.Context) error {
	if err := c.loadRenewals(); err != nil {
		return err
	}
	for _, t := range c.renewals {
		c.report.Stamps++
		if err := c.found(c.checkRenewal(t)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (c *checker) checkRenewal(t *tree) error {
	if err := c.openTable(t); err != nil {
		return err
	}
	for _, edge := range []uint64{t.From, t.To} {
		if edge == 0 {
			continue
		}
		s, err := c.covering(edge - 1)
		if errors.Is(err, stamping.ErrNotStamped) || err == nil && (s.To != edge || s.Seq > t.Seq) {
			err = malformed(t.key, fmt.Sprintf("no earlier stamp ends before record %d", edge))
		}
		if err != nil {
			return err
		}
	}
	_, firstPage, err := c.get(t.pageKey(t.From)) // the token is requested after the pages are written
	if err != nil {
		return err
	}
	return c.checkToken(t.seal, max(t.To, firstPage))
}

func (c *checker) checkInitial(ctx context.Context) error {
	var next uint64
	for s, err := range c.seals(stampkeys.StampPrefix, "") {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		var gap error
		if s.From != next {
			gap = malformed(s.key, fmt.Sprintf("it begins with record %d, but the stamps before it cover %d records", s.From, next))
		}
		for _, err := range []error{gap, c.checkToken(s, s.To), c.checkOrder(s), c.checkPages(ctx, &tree{seal: s})} {
			if err := c.found(err); err != nil {
				return err
			}
		}
		c.report.Stamps++
		c.newest, next = s, s.To
		c.expiries[stampkeys.ExpiryPrefix+stampkeys.Seconds(s.Expires)] = s.key
	}
	return nil
}

// checkOrder follows an initial stamp through its renewals, as a verifier of its evidence would.
func (c *checker) checkOrder(initial *seal) error {
	last, late := initial, false
	for _, t := range c.renewals {
		if !t.covers(initial.From) {
			continue
		}
		if t.Time.Before(last.Time) {
			return malformed(t.key, "it is dated before a stamp that it renews")
		}
		last, late = t.seal, late || t.Time.After(last.Expires)
	}
	if late {
		c.late++
	}
	return nil
}

// checkHeads examines every version of the head, because each was once the present for the rules of retention.
func (c *checker) checkHeads(ctx context.Context) error {
	current, _, err := c.get(stampkeys.Head)
	if err != nil {
		return err
	}
	if c.newest != nil && string(current) != c.newest.key {
		return malformed(stampkeys.Head, "it does not name the newest stamp")
	}
	for e, err := range c.view.History([]byte(stampkeys.Head)) {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		var key []byte
		if err = errors.Join(err, ctx.Err()); err == nil && e.Live {
			key, err = c.bytesOf(e)
		}
		var stamp ledger.Entry
		if _, _, ok := stampkeys.ParseStamp(string(key)); ok {
			stamp, err = c.view.Get(key)
		}
		if errors.Is(err, base.ErrNotFound) || err == nil && stamp.Seq != e.Seq {
			err = malformed(stampkeys.Head, fmt.Sprintf("in record %d it does not name a stamp of that record", e.Seq))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) checkExpiries(context.Context) error {
	for e, err := range c.view.List(ledger.Query{Prefix: []byte(stampkeys.ExpiryPrefix)}) {
		var key []byte
		if err == nil {
			key, err = c.bytesOf(e)
		}
		if err != nil {
			return err
		}
		if want, ok := c.expiries[string(e.Key)]; !ok || string(key) != want {
			return malformed(string(e.Key), "it does not name the newest stamp that expires then")
		}
		delete(c.expiries, string(e.Key))
	}
	if len(c.expiries) > 0 {
		return malformed(slices.Min(slices.Collect(maps.Keys(c.expiries))), "it is missing, although a stamp expires then")
	}
	return nil
}

// checkWrittenOnce finds stamps that were replaced or deleted, and so were not verified.
func (c *checker) checkWrittenOnce(ctx context.Context) error {
	for _, prefix := range []string{stampkeys.StampPrefix, stampkeys.RenewalPrefix} {
		for e, err := range c.view.List(ledger.Query{Prefix: []byte(prefix), Deleted: true}) {
			if err = errors.Join(err, ctx.Err()); err == nil && e.N != 1 {
				err = malformed(string(e.Key), fmt.Sprintf("record %d has replaced or deleted it", e.Seq))
			}
			if err := c.found(err); err != nil {
				return err
			}
		}
	}
	return nil
}
