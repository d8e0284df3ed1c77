package eventlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/ending"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/streamlimit"
	"graven/internal/lanes"
	"graven/internal/maintenance/retentionadmin"
)

// Declaration returns the key and the value in the system space that declare a stream. Its media type has the settings.
func Declaration(name string) (key string, value []byte) { return events.Prefix + name, []byte{} }

// Find returns a stream without its class. The error is [base.ErrNotFound] unless the stream is declared and write-once.
func Find(v *vault.Vault, name string) (*events.Stream, error) {
	s, err := declared(v, name)
	if err == nil && !isWriteOnce(v, name) {
		return nil, fmt.Errorf("stream %q: %w: its keys are not write-once", name, base.ErrNotFound)
	}
	return s, err
}

// Peek returns a stream without its class, or the one that [Open] would create.
func Peek(v *vault.Vault, name string) (*events.Stream, error) {
	s, err := declared(v, name)
	if errors.Is(err, base.ErrNotFound) {
		return &events.Stream{Name: name, Rules: events.Rules{Version: events.Version}, Takes: v.NewestBatches(), Pointers: true}, nil
	}
	return s, err
}

func declared(v *vault.Vault, name string) (*events.Stream, error) {
	if err := events.CheckName(name); err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	key, _ := Declaration(name)
	e, err := v.View().In(record.SpaceSystem).Get([]byte(key))
	if err != nil {
		return nil, err
	}
	s := &events.Stream{Name: name}
	if s.Settings, s.Rules, err = events.ParseRules(e.Type); err != nil {
		return nil, fmt.Errorf("stream %q: %w: %w", name, base.ErrUnsupported, err)
	}
	s.Pointers, s.Version = s.Version == events.StoredTimes, min(s.Version, events.Version)
	if takes := v.NewestBatches(); takes == events.StoredTimes || s.Version == events.Version && takes > s.Version {
		s.Version, s.Takes = events.Version, takes // so a stream of version 1 gets today's rules too
	}
	s.Shares = s.SubjectField != "" && s.Takes == events.StoredTimes && sharesBatches(v)
	if s.SubjectField != "" && checkFiling(v, name, "") != nil {
		s.Unattributed = events.KeyPrefix(name)
	}
	return s, nil
}

func sharesBatches(v *vault.Vault) bool {
	policy, _ := v.Policy()
	return slices.Contains(policy.Features, retain.MetadataFeature)
}

// allowSharing adds the feature of shared batches to the policy. If an authority or an older node stands in the way, each data
// subject gets batches of its own.
func allowSharing(ctx context.Context, v *vault.Vault) error {
	doc, number := v.Policy()
	if sharesBatches(v) || v.NewestBatches() < events.StoredTimes {
		return nil
	}
	doc.Features = slices.Compact(slices.Sorted(slices.Values(slices.Concat(doc.Features, retain.FeaturesUpTo(retain.MetadataFeature)))))
	r, err := v.SetPolicy(ctx, doc, number)
	if err == nil {
		_, err = v.Await(ctx, r.Seq) // a follower may apply the record after its leader has answered
	}
	if errors.Is(err, base.ErrDenied) {
		return nil
	}
	return err
}

func isWriteOnce(v *vault.Vault, name string) bool {
	policy, _ := v.Policy()
	_, once := policy.WritesOnce(append([]byte{record.SpaceUser}, events.KeyPrefix(name)...))
	return once
}

// checkFiling returns the error that the vault's classes and bindings would give for a batch about a data subject.
func checkFiling(v *vault.Vault, name, subject string) error {
	tx := &vault.Tx{DataSubject: subject}
	tx.Put((&events.Batch{Stream: name}).Key(""), vault.Content{}, vault.PutOptions{})
	_, err := v.CheckFiling(tx)
	if op, is := errors.AsType[*base.OpError](err); is {
		return op.Err
	}
	return err
}

// List returns the declared streams with their classes, in the order of their names.
func List(ctx context.Context, v *vault.Vault) (streams []events.Stream, err error) {
	for e, err := range v.View().In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(events.Prefix)}) {
		if err != nil {
			return nil, err
		}
		s, err := declared(v, string(e.Key[len(events.Prefix):]))
		if err != nil {
			return nil, err
		}
		streams = append(streams, *s)
	}
	return streams, AddClasses(ctx, v, streams)
}

// AddClasses gives streams the classes of their bindings.
func AddClasses(ctx context.Context, v *vault.Vault, streams []events.Stream) error {
	overview, err := retentionadmin.New(v).Overview(ctx)
	if err != nil {
		return err
	}
	for i := range streams {
		s, longest := &streams[i], -1
		for _, b := range overview.Bindings {
			if b.Scope.Kind == retention.OfPrefix && len(b.Scope.Value) > longest && strings.HasPrefix(events.KeyPrefix(s.Name), b.Scope.Value) {
				s.Class, longest = b.Class, len(b.Scope.Value)
			}
		}
	}
	return nil
}

// Change edits the settings and the rules of a stream. It may be called more than once. A new stream has none yet.
type Change func(s *events.Stream, isNew bool)

// Create is the [Change] that only gives a new stream the newest rules.
func Create(s *events.Stream, isNew bool) {
	if isNew {
		s.Version, s.Pointers = events.Version, true
	}
}

// Open returns a stream without its class. It declares a new or changed one, and makes its keys write-once. After a crash
// between the two records, the vault takes no event until the next call has finished.
//
// While a member of a cluster runs 0.5.0, a new stream gets no pointers.
func Open(ctx context.Context, v *vault.Vault, name string, change Change, by retention.Change) (*events.Stream, error) {
	if err := lanes.RefuseDirectWrite(v); err != nil {
		return nil, err
	}
	var conflict error
	for range 16 { // other writers may do the same, or change the policy
		s, err := declared(v, name)
		isNew := errors.Is(err, base.ErrNotFound)
		if isNew {
			s = &events.Stream{Name: name}
		} else if err != nil {
			return nil, err
		}
		target := *s
		change(&target, isNew)
		if isNew && target.Pointers {
			target.Pointers = v.NewestBatches() == events.StoredTimes && isEmpty(v, name)
		}
		switch {
		case isNew, target != *s:
			err = declare(ctx, v, &target, by, isNew)
		case !isWriteOnce(v, name):
			err = makeWriteOnce(ctx, v, name)
		default:
			return s, nil
		}
		switch {
		case errors.Is(err, base.ErrConflict):
			conflict = err
		case err != nil:
			return nil, err
		}
	}
	return nil, fmt.Errorf("stream %q: %w: others keep changing it or the policy: %v", name, base.ErrBusy, conflict)
}

func declare(ctx context.Context, v *vault.Vault, s *events.Stream, by retention.Change, isNew bool) error {
	name := s.Name
	if policy, _ := v.Policy(); policy.Closed() { // it would still take a system key
		return errreason.VaultClosed.Errorf("%w: %s, and accepts no new or changed stream; write to another vault", base.ErrDenied, ending.Refusal)
	}
	if err := cmp.Or(s.Validate(s.Settings), eventfiling.CheckZone(s.Zone)); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if s.SubjectField != "" {
		if err := checkFiling(v, name, "any"); err != nil {
			return fmt.Errorf("stream %q cannot have a field for the data subject: %w", name, err)
		}
	}
	tx := &vault.Tx{Actor: by.Actor, ID: by.ID, Sign: by.Sign}
	if by.Sign != nil && by.ID == "" {
		tx.ID = rand.Text() // a signature counts once, and the same settings may come again
	}
	tx.In(record.SpaceSystem)
	options := vault.PutOptions{Type: s.DeclaredType()}
	if isNew {
		if err := checkUnused(v, name); err != nil {
			return err
		}
		options.If = &record.Cond{Kind: record.Absent}
	}
	if s.SubjectField != "" {
		if err := allowSharing(ctx, v); err != nil {
			return err
		}
	}
	key, value := Declaration(name)
	tx.Put([]byte(key), vault.Bytes(value), options)
	_, err := v.Commit(ctx, tx)
	return err
}

// isEmpty reports whether a stream is known to have no key. Batches can precede the declaration, as in a copy of their keys.
func isEmpty(v *vault.Vault, name string) bool {
	for range v.View().List(ledger.Query{Prefix: []byte(events.KeyPrefix(name)), Deleted: true, Limit: 1}) {
		return false
	}
	return true
}

// checkUnused refuses a new stream whose prefix has other data, or for which the policy has no room.
func checkUnused(v *vault.Vault, name string) error {
	prefix := events.KeyPrefix(name)
	for e, err := range v.View().List(ledger.Query{Prefix: []byte(prefix), Deleted: true}) {
		if err != nil {
			return err
		}
		if _, err := events.ParseBatch(e.Key, e.Type); err != nil && e.Type != events.PointerType || e.N != 1 {
			return fmt.Errorf("%w: the prefix %q of this stream has other data, such as the key %q; choose another name", base.ErrDenied, prefix, e.Key)
		}
	}
	policy, _ := v.Policy()
	if listed := streamlimit.Listed(policy.Once); listed >= streamlimit.Max && !isWriteOnce(v, name) {
		return fmt.Errorf(`%w: the policy lists %d streams; to have more, make all of them write-once with "%w"`, base.ErrDenied, listed, notice.Run("graven policy set --once %s", events.Prefix))
	}
	return nil
}

func makeWriteOnce(ctx context.Context, v *vault.Vault, name string) error {
	prefix := events.KeyPrefix(name)
	doc, number := v.Policy()
	if _, once := doc.WritesOnce(append([]byte{record.SpaceUser}, prefix...)); once { // another writer was faster
		return nil
	}
	doc.Once = slices.DeleteFunc(slices.Clone(doc.Once), func(narrower string) bool { return strings.HasPrefix(narrower, prefix) })
	doc.Once = slices.Sorted(slices.Values(append(doc.Once, prefix)))
	r, err := v.SetPolicy(ctx, doc, number)
	if err == nil {
		_, err = v.Await(ctx, r.Seq) // a follower may apply the record after its leader has answered
	}
	if errors.Is(err, base.ErrDenied) && !errors.Is(err, retention.ErrClock) && !doc.Closed() {
		return fmt.Errorf("%w: stream %q must be write-once, and the vault's own key cannot change the policy; "+
			`run "%w", and have the authority sign and apply the proposal`, ErrNotReady, name, notice.Run("graven policy set --once %s --propose FILE", events.Prefix))
	}
	return err
}

// ErrNotReady means that a stream takes no events until the vault's authority has acted. It matches [base.ErrDenied].
var ErrNotReady = fmt.Errorf("%w", base.ErrDenied)
