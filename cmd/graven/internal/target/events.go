package target

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"sync"

	"graven"
	"graven/client"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/eventlog"
	"graven/internal/service/eventlog/eventsearch"
	"graven/proof"
	"graven/record"
	"graven/record/events"
	"graven/record/retention"
)

// OpenStream returns how the events of a stream must be filed, and creates a new one. Unless set is nil, the stream gets its
// settings and rules.
func OpenStream(ctx context.Context, a *cli.App, v Ledger, name string, set *events.Stream) (*events.Stream, error) {
	if r, remote := v.(*Remote); remote {
		if _, err := r.Begin("", Filing{}); err != nil { // it checks --actor and --sign
			return nil, err
		}
		if set != nil {
			s, err := r.Client.SetEventStream(ctx, name, set.Settings, set.Rules)
			return s, Answered(err)
		}
		s, err := r.Client.OpenEventStream(ctx, name, nil)
		return s, Answered(err)
	}
	by, err := a.Change("")
	if err != nil {
		return nil, err
	}
	vault := v.(Stored).Vault
	change := eventlog.Create
	if set != nil {
		change = func(s *events.Stream, _ bool) { s.Settings, s.Rules = set.Settings, set.Rules }
	}
	s, err := eventlog.Open(ctx, vault, name, change, by)
	if err != nil {
		return nil, err
	}
	described := []events.Stream{*s}
	return &described[0], eventlog.AddClasses(ctx, vault, described)
}

// EventSource returns a view, which must be the newest one of its ledger, for searching events.
func EventSource(w View) (eventsearch.Source, error) {
	if r, remote := w.(*remoteView); remote {
		return &remoteEvents{client: r.Client, at: r.pos}, nil
	}
	return eventlog.Local(w.(StoredView).View)
}

type remoteEvents struct {
	client *client.Client
	at     uint64
	erased sync.Map // the name of a data key → the verified error that says it is shredded
}

func (r *remoteEvents) Prove(ctx context.Context, kind string, s record.RangeSubject) (proof.Claim, error) {
	s.At = r.at
	p, err := r.client.Prove(ctx, kind+":"+s.Format(), client.ProveOptions{})
	if err != nil {
		return nil, Answered(err)
	}
	return p.Claim(), nil
}

// Read gets the values with one list of their range. One that the answer lacks is requested by itself, which tells why.
func (r *remoteEvents) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		s := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(events.KeyPrefix(events.StreamOf(list[0].Key))), From: list[0].Key, Limit: uint64(len(list)), At: r.at}
		page, err := r.client.Prove(ctx, "list:"+s.Format(), client.ProveOptions{Values: true, Uncompressed: true})
		if err = Answered(err); errors.Is(err, graven.ErrErased) {
			page = &client.Proof{}
		} else if err != nil {
			yield(nil, err)
			return
		}
		for _, p := range list {
			value, has := page.Values[p.Value]
			if err = nil; !has {
				value, err = r.read(ctx, p)
			}
			if !yield(value, err) {
				return
			}
		}
	}
}

func (r *remoteEvents) read(ctx context.Context, p *proof.Present) ([]byte, error) {
	if err, is := r.erased.Load(p.Enc); is {
		return nil, err.(error)
	}
	from := r.client.Value(ctx, p.Key, client.VersionOf(*p))
	defer from.Close()
	value := bytes.NewBuffer(make([]byte, 0, p.Size+bytes.MinRead))
	_, err := value.ReadFrom(from)
	if err = Answered(err); errors.Is(err, graven.ErrErased) {
		if by, is := errors.AsType[*retention.ErasedError](err); is && by.DataKey != "" && p.Enc != "" {
			r.erased.Store(p.Enc, err)
		}
	}
	return value.Bytes(), err
}
