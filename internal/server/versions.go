package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/server/reads"
	"graven/internal/util/namematch"
)

// No index knows parts of names, so a search walks the keys. One request does a bounded amount of work, in which a
// key counts 1, and returns a cursor.
const (
	searchWork   = 200_000
	versionWork  = 20  // a version may cost a read of the log
	patternSteps = 256 // cost as much as a key

	maxSearchText = 1024
)

// versionSearch is a request to GET /versions/{vault}.
type versionSearch struct {
	keys         ledger.Query
	name         namematch.Search
	actor        string // folded
	from, before time.Time
	history      bool
	anonymous    bool   // the caller may not know actors
	at           uint64 // 0 means now
	below        uint64 // of the key keys.From, only versions before this record are left
	limit        int
	status       statusFilter
}

// foundVersion is a version of a key, with the time and the actor of its record.
type foundVersion struct {
	Key     []byte    `json:"key64"`
	Seq     uint64    `json:"seq"`
	N       uint64    `json:"n"`
	Newest  bool      `json:"newest,omitempty"`
	Deleted bool      `json:"deleted,omitempty"`
	Value   string    `json:"value,omitempty"`
	Size    uint64    `json:"size"`
	Type    string    `json:"type,omitempty"`
	Time    time.Time `json:"time"`
	Actor   *string   `json:"actor,omitempty"` // nil if the caller may not know it

	Status *versionStatus `json:"status,omitempty"`
}

type foundVersions struct {
	Seq      uint64         `json:"seq"`
	Prefix   []byte         `json:"prefix64,omitempty"`
	Versions []foundVersion `json:"versions"`
	Cursor   string         `json:"cursor,omitempty"`
	Patterns bool           `json:"patterns,omitempty"` // confirms the parameter, which an older node ignores
}

func parseVersionSearch(q url.Values) (s versionSearch, err error) {
	if len(q.Get("name"))+len(q.Get("actor")) > maxSearchText {
		return s, invalid("the query parameters name and actor have more than %d bytes", maxSearchText)
	}
	if s.status, err = parseStatusFilter(q); err != nil {
		return s, err
	}
	if q.Has("start") {
		s.keys.From, s.below = []byte(q.Get("start")), math.MaxInt64
	}
	s.keys.Prefix = []byte(q.Get("prefix"))
	if q.Has("key") {
		if q.Has("prefix") || q.Get("key") == "" {
			return s, invalid("query parameter key requires a value, and cannot be used with prefix")
		}
		s.keys.Prefix, s.keys.To = []byte(q.Get("key")), []byte(q.Get("key")+"\x00")
	}
	if err := flagsOf(q, map[string]*bool{"history": &s.history, "deleted": &s.keys.Deleted, "unaccent": &s.name.Accents, "patterns": &s.name.Punctuation}); err != nil {
		return s, err
	}
	s.actor = s.name.Fold(q.Get("actor"))
	if !s.name.Punctuation {
		for _, word := range strings.Fields(q.Get("name")) {
			s.name.AddText(word)
		}
	} else if err := s.name.AddLine(q.Get("name")); err != nil {
		return s, invalid("a pattern in query parameter name cannot be used: %v", err)
	}
	s.keys.Deleted = s.keys.Deleted || s.history
	if err := timesOf(q, map[string]*time.Time{"from": &s.from, "before": &s.before}); err != nil {
		return s, err
	}
	var most uint64
	for name, n := range map[string]*uint64{"seq": &s.at, "limit": &most} {
		if *n, err = strconv.ParseUint(q.Get(name), 10, 64); q.Has(name) && (err != nil || *n == 0) {
			return s, invalid("query parameter %s is %.40q; expected a number from 1", name, q.Get(name))
		}
	}
	s.limit = limit(uint32(min(most, maxPage)))
	if cursor := q.Get("cursor"); cursor != "" {
		key, below, _ := strings.Cut(cursor, ".")
		var noKey error
		s.keys.From, noKey = base64.RawURLEncoding.DecodeString(key)
		if s.below, err = strconv.ParseUint(below, 10, 64); err != nil || noKey != nil {
			return s, invalid("query parameter cursor is %.40q; expected the cursor of the previous response", cursor)
		}
	}
	return s, nil
}

// searchVersions finds versions of keys by name, actor and time. A grant for a prefix searches its own keys. It
// learns no actors, which only records show.
func (s *Server) searchVersions(r *http.Request) (any, error) {
	ctx := r.Context()
	d, err := s.desk(ctx, r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	search, err := parseVersionSearch(r.URL.Query())
	if err != nil {
		return nil, err
	}
	ofPrefix := search.keys.To == nil
	within := slices.DeleteFunc(d.Scopes(read), func(scope []byte) bool { return !bytes.HasPrefix(scope, search.keys.Prefix) })
	if ofPrefix && len(within) == 1 { // otherwise the refusal lists the prefixes to choose from
		search.keys.Prefix = within[0]
	}
	v, err := d.vault(read, search.keys.Prefix)
	if err != nil {
		return nil, err
	}
	if search.anonymous = len(d.Scope(read)) > 0; search.anonymous && search.actor != "" {
		return nil, errreason.NeedsGrant.Errorf("%w: a search by actor requires a grant for the whole vault", base.ErrDenied)
	}
	w, err := v.View().AsOf(record.Moment{At: search.at})
	if err != nil {
		return nil, err
	}
	if !search.anonymous { // a grant for a prefix must not learn which matters exist
		if err := search.status.checkMatter(v); err != nil {
			return nil, err
		}
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	done, err := (&ledgerService{s: s}).turn(ctx)
	if err != nil {
		return nil, err
	}
	search.status.use(ctx, v)
	found, err := search.run(ctx, w, searchWork)
	if done(); err != nil {
		return nil, err
	}
	var items reads.Items
	for _, version := range found.Versions {
		items.Entry(version.Key, version.Seq, false, version.Size)
	}
	return found, d.body.record(reads.Event{How: "SearchVersions", Key: search.keys.Prefix, Range: ofPrefix, Query: r.URL.RequestURI()}, &items)
}

// run returns one page, in the order of keys, and of each key the newest version first.
func (s *versionSearch) run(ctx context.Context, w *ledger.View, work int) (*foundVersions, error) {
	first, end, err := s.records(w)
	if err != nil {
		return nil, err
	}
	found := &foundVersions{Seq: w.Seq(), Prefix: s.keys.Prefix, Versions: []foundVersion{}, Patterns: s.name.Punctuation}
	// Keys that were written together share their record.
	var last *record.Record
	stopsAt := func(key []byte, below uint64) bool {
		if work > 0 && len(found.Versions) < s.limit {
			return false
		}
		found.Cursor = fmt.Sprintf("%s.%d", base64.RawURLEncoding.EncodeToString(key), below)
		return true
	}
	for newest, err := range s.list(ctx, w, first, end) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		below := end
		if bytes.Equal(newest.Key, s.keys.From) {
			below = min(end, s.below)
		}
		if stopsAt(newest.Key, below) {
			break
		}
		nameWork := 1 + s.name.Steps(newest.Key)/patternSteps
		if newest.Seq < first || !s.name.Matches(newest.Key) {
			work -= nameWork
			continue
		}
		for e, err := range s.versions(w, newest, below) {
			if err != nil {
				return nil, err
			}
			if e.Seq < first {
				break
			}
			if stopsAt(newest.Key, e.Seq+1) {
				return found, nil
			}
			work -= versionWork
			if last == nil || last.Seq != e.Seq {
				if last, err = parsedRecord(w, e.Seq); err != nil {
					return nil, err
				}
			}
			tx, ok := last.Body.(*record.Tx)
			if !ok || !s.matchesActor(tx.Actor) {
				continue
			}
			status, selected, err := s.status.apply(e)
			if err != nil {
				return nil, err
			}
			if status != nil {
				work -= s.status.work(tx)
			}
			if !selected {
				continue
			}
			version := foundVersion{
				Key: bytes.Clone(newest.Key), Seq: e.Seq, N: e.N, Newest: e.Seq == newest.Seq, Deleted: !e.Live,
				Value: entryOf(e).Value, Size: e.Size, Type: e.Type, Time: last.Time, Status: status,
			}
			if !s.anonymous {
				version.Actor = &tx.Actor
			}
			found.Versions = append(found.Versions, version)
		}
		work -= nameWork
	}
	return found, nil
}

// records returns the range [first, end) of the records that the dates select. Their times never decrease.
func (s *versionSearch) records(w *ledger.View) (first, end uint64, err error) {
	firstFrom := func(t time.Time, open uint64) (uint64, error) {
		if t.IsZero() {
			return open, nil
		}
		earlier, err := w.AtTime(t.Add(-time.Nanosecond))
		if errors.Is(err, base.ErrNotFound) {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		return earlier.Seq() + 1, nil
	}
	if first, err = firstFrom(s.from, 0); err == nil {
		end, err = firstFrom(s.before, math.MaxInt64)
	}
	return first, end, err
}

// versions yields the versions of a key that the search covers and that precede a record, the newest first.
func (s *versionSearch) versions(w *ledger.View, newest ledger.Entry, below uint64) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		if newest.Seq < below && !yield(newest, nil) || !s.history || newest.Prev == 0 || below == 0 {
			return
		}
		then, err := w.At(min(newest.Prev, below-1))
		if err != nil {
			yield(ledger.Entry{}, err)
			return
		}
		for e, err := range then.History(newest.Key) {
			if errors.Is(err, base.ErrNotFound) || !yield(e, err) { // the key may be younger
				return
			}
		}
	}
}

func parsedRecord(w *ledger.View, seq uint64) (*record.Record, error) {
	line, err := w.Record(seq)
	if err != nil {
		return nil, err
	}
	return record.Parse(line)
}
