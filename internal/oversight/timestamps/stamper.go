package timestamps

import (
	"context"
	"crypto"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/maintenance/retentionadmin"
)

// Options configure a [Stamper]. The zero value is ready to use.
type Options struct {
	// Client reaches the authorities. The default follows no redirects, and uses the proxy of the environment.
	Client *http.Client
	// Timeout is how long one authority has to answer. The default is 10 seconds.
	Timeout time.Duration
	// Now is the host's clock. The default is [time.Now].
	Now func() time.Time
}

// Stamper implements [stamping.Manager] for an open vault. It has no state and starts no goroutine. It is safe for
// concurrent use, also beside stampers on other nodes of a cluster.
type Stamper struct {
	vault   *vault.Vault
	options Options
	// A page ends when it has pageObjects objects, or about pageBytes of values, which bounds what an interrupted renewal
	// repeats. stampPages does the same for the first stamp of a large vault. Readers depend on none of them.
	pageObjects, stampPages int
	pageBytes               uint64
	// carriedCRLs stand in for those of the newest stamp while there is no vault.
	carriedCRLs []crl
}

var _ stamping.Manager = (*Stamper)(nil)

// New returns the stamper of a vault.
//
//safeguard:timestamp
func New(v *vault.Vault, o Options) *Stamper {
	if o.Client == nil {
		o.Client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	}
	if o.Timeout <= 0 {
		o.Timeout = 10 * time.Second
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Stamper{vault: v, options: o, pageObjects: 2048, stampPages: 2048, pageBytes: 256 << 20}
}

func (s *Stamper) reader() *Reader { return NewReader(s.vault.View()) }

// Set implements [stamping.Manager]. It does not contact the authorities; see [Stamper.Try].
func (s *Stamper) Set(ctx context.Context, settings stamping.Settings, by retention.Change) (uint64, error) {
	if err := settings.Check(); err != nil {
		return 0, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if len(by.Reason) > retention.MaxReason || !utf8.ValidString(by.Reason) {
		return 0, fmt.Errorf("%w: the reason must be at most %d bytes of UTF-8", base.ErrInvalid, retention.MaxReason)
	}
	text, err := json.Marshal(storedSettings{version, settings, by.Reason})
	if err != nil {
		return 0, err
	}
	if len(text) > stamping.MaxSettings {
		return 0, &base.LimitError{Field: "time-stamp settings with their certificates", Value: uint64(len(text)), Limit: stamping.MaxSettings}
	}
	w := s.write()
	defer w.discard()
	if w.tx.Actor, w.tx.ID, w.tx.Sign = by.Actor, by.ID, by.Sign; by.Sign != nil && by.ID == "" {
		w.tx.ID = rand.Text() // a signature counts once, and the same settings may be set again
	}
	if len(settings.Authorities) == 0 {
		w.tx.Delete([]byte(stampkeys.Settings), vault.DeleteOptions{})
	} else {
		w.put(ctx, stampkeys.Settings, text, jsonType, nil)
	}
	seq, err := w.commit(ctx)
	if errors.Is(err, base.ErrNotFound) {
		err = stamping.ErrNoAuthority
	}
	return seq, err
}

// Stamp implements [stamping.Manager]. It returns the report also with an error.
func (s *Stamper) Stamp(ctx context.Context) (*stamping.Report, error) {
	report := &stamping.Report{Stamps: []stamping.Stamp{}}
	return report, s.stampUpTo(ctx, s.vault.View().Size(), report)
}

// StampWaiting is [Stamper.Stamp] for a schedule. It does nothing without an authority, or if no record needs a stamp.
func (s *Stamper) StampWaiting(ctx context.Context) (*stamping.Report, error) {
	r := s.reader()
	settings, err := r.Settings()
	var waiting time.Time
	if err == nil && len(settings.Authorities) > 0 {
		waiting, err = r.waiting()
	}
	if err != nil || waiting.IsZero() {
		return &stamping.Report{Stamps: []stamping.Stamp{}}, err
	}
	return s.Stamp(ctx)
}

// Evidence implements [stamping.Manager].
func (s *Stamper) Evidence(ctx context.Context, seq uint64, value record.ID) ([]byte, error) {
	r := s.reader()
	proven, err := r.Value(ctx, seq, value)
	if err == nil {
		proven.CRLs, err = r.CRLs(seq)
	}
	if err != nil {
		return nil, err
	}
	return proven.Marshal(), nil
}

// attempts bounds how often a stamp begins again because another stamper was first.
const attempts = 5

func (s *Stamper) stampUpTo(ctx context.Context, size uint64, report *stamping.Report) error {
	for conflicts := 0; ; {
		r := s.reader()
		settings, err := s.ready(r)
		if err != nil {
			return err
		}
		from, head, err := r.head()
		if err != nil || from >= size {
			return err
		}
		switch err := s.stampOnce(ctx, r, &settings, from, head, report); {
		case errors.Is(err, base.ErrConflict) && conflicts < attempts:
			conflicts++
		case err != nil:
			return err
		}
	}
}

// ready returns the settings if a stamp can be stored. An authority may charge for each token.
func (s *Stamper) ready(r *Reader) (stamping.Settings, error) {
	settings, err := r.Settings()
	if err == nil && len(settings.Authorities) == 0 {
		err = stamping.ErrNoAuthority
	}
	if status := s.vault.Status(); err == nil && !status.Writable {
		err = fmt.Errorf("vault %q: %w: %w", status.Name, base.ErrReadOnly, status.Why)
	}
	return settings, err
}

// stampOnce stamps the records from from on. head is the record of the stamp before.
func (s *Stamper) stampOnce(ctx context.Context, r *Reader, settings *stamping.Settings, from, head uint64, report *stamping.Report) error {
	table, err := s.paginate(ctx, r.view, from)
	if err != nil {
		return err
	}
	made := initialSeal(from, table)
	if err := s.ask(ctx, settings, made, table.root(crypto.SHA256), renewing{}, report); err != nil {
		return err
	}
	return s.storeInitial(ctx, made, table, head, report)
}

func initialSeal(from uint64, table *sections) *seal {
	return &seal{V: version, Stamp: stamping.Stamp{Kind: stamping.Initial, Hash: stamping.SHA256, From: from, To: table.end()}}
}

func (s *Stamper) storeInitial(ctx context.Context, made *seal, table *sections, head uint64, report *stamping.Report) error {
	// After a leap of the clock, the vault takes no write until the clock is confirmed.
	if err := retentionadmin.New(s.vault).CompareClock(ctx, made.Time, made.Authority); err != nil {
		return err
	}
	made.key = stampkeys.Stamp(made.To, made.Time)
	w := s.write()
	defer w.discard()
	w.put(ctx, stampkeys.Head, []byte(made.key), "", &record.Cond{Kind: record.AtSeq, Seq: head})
	w.put(ctx, stampkeys.ExpiryPrefix+stampkeys.Seconds(made.Expires), []byte(made.key), "", nil)
	return w.commitSeal(ctx, made, table, report)
}

// paginate returns the table of an initial stamp from a record on.
func (s *Stamper) paginate(ctx context.Context, w *ledger.View, from uint64) (*sections, error) {
	table, list, size := newSections(crypto.SHA256), objects{}, uint64(0)
	for g, err := range w.Groups(from, w.Size()) {
		if err == nil {
			list, err = list.addGroup(w, g)
		}
		if err != nil {
			return nil, err
		}
		if size += blockBytes(g); len(list) < s.pageObjects && size < s.pageBytes && g.End() < w.Size() {
			continue
		}
		last := g.End() == w.Size() || len(table.ends)+1 == s.stampPages
		if last {
			list, err = list.addCheckpoint(w, g.End())
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		table.add(g.End(), evidence.NewTree(crypto.SHA256, list.leaves()).Root())
		if list, size = list[:0], 0; last {
			break
		}
	}
	return table, nil
}
