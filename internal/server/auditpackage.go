package server

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
	"graven/internal/wire/conditional"
)

// An export reads much of a vault, and holds some tens of MiB outside the budget of responses.
const maxExports, maxOwnExports = 4, 2

var topFolder = regexp.MustCompile(`^[\w-]([\w.-]{0,98}[\w-])?$`)

// exports counts the audit packages, or the backups, that are being written.
type exports struct {
	mu    sync.Mutex
	total int
	by    map[caller]int
}

func (e *exports) enter(who caller, what string) (leave func(), err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.total >= maxExports || e.by[who] >= maxOwnExports {
		return nil, fmt.Errorf("%w: %d %s are being written, %d of them for you; the limits are %d in total and %d for each caller",
			base.ErrBusy, e.total, what, e.by[who], maxExports, maxOwnExports)
	}
	if e.by == nil {
		e.by = map[caller]int{}
	}
	e.total++
	e.by[who]++
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.total--
		if e.by[who]--; e.by[who] == 0 {
			delete(e.by, who)
		}
	}, nil
}

// timesOf reads the query parameters that are times. One that is absent stays as it is.
func timesOf(q url.Values, times map[string]*time.Time) (err error) {
	for name, t := range times {
		if !q.Has(name) {
			continue
		}
		if *t, err = time.Parse(time.RFC3339, q.Get(name)); err != nil {
			return invalid("query parameter %s is %.40q; expected an RFC 3339 time", name, q.Get(name))
		}
	}
	return nil
}

func parsePackageQuery(q url.Values) (s pack.Selection, o export.Options, err error) {
	s = pack.Selection{Prefix: []byte(q.Get("prefix")), Tables: q[routes.PackageTables], Hold: q.Get("hold"), Pseudonym: q.Get("pseudonym")}
	if q.Has("data-subject") {
		return s, o, invalid("send the data subject in the header %s, because queries are logged", routes.SubjectHeader)
	}
	if err := timesOf(q, map[string]*time.Time{"from": &s.Dates.From, "before": &s.Dates.Before}); err != nil {
		return s, o, err
	}
	if q.Has("events") {
		in := json.NewDecoder(strings.NewReader(q.Get("events")))
		if in.DisallowUnknownFields(); in.Decode(&s.Events) != nil || s.Events == nil || in.More() {
			return s, o, invalid("query parameter events is %.80q; expected a JSON object {stream, from, before, where, text, any, anyText, aliases}", q.Get("events"))
		}
	}
	if err := flagsOf(q, map[string]*bool{"log": &s.WithLog, "own-dates": &s.OwnDates, "unsigned": &o.Unsigned}); err != nil {
		return s, o, err
	}
	if q.Has("seq") {
		if o.At.At, err = strconv.ParseUint(q.Get("seq"), 10, 64); err != nil {
			return s, o, invalid("query parameter seq is %.40q; expected the number of a record", q.Get("seq"))
		}
		o.At.At = max(o.At.At, 1) // 0 would mean now, and record 1 is the commit of record 0
	}
	if err := s.Check(); err != nil {
		return s, o, invalid("%v", err)
	}
	return s, o, nil
}

// getPackage streams an audit package as a tar or zip archive.
func (s *Server) getPackage(w http.ResponseWriter, r *http.Request) {
	out := &begun{Writer: w, head: r.Method == http.MethodHead}
	switch err := s.writePackage(w, r, out); {
	case err == nil:
	case !out.written:
		fail(w, err)
	default:
		// The transfer is broken off, so that no client can take it for a complete one. The line before says why.
		said, _ := json.Marshal(errorObject(err)) // it has only strings
		fmt.Fprintf(w, "%s%s\n", pack.StreamError, said)
		_ = http.NewResponseController(w).Flush() // the client may have gone
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) writePackage(w http.ResponseWriter, r *http.Request, out *begun) (err error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return err
	}
	d.Public = false // public logs have no values
	// The proofs name keys beyond any selection, so even a narrow one needs the right to everything.
	v, err := d.vault(readLog, nil)
	if err != nil {
		return err
	}
	selection, options, err := parsePackageQuery(r.URL.Query())
	if err != nil {
		return err
	}
	var zipped, partial bool
	if err := flagsOf(r.URL.Query(), map[string]*bool{"zip": &zipped, "partial": &partial}); err != nil {
		return err
	}
	folder := r.URL.Query().Get("folder")
	if r.URL.Query().Has("folder") && !topFolder.MatchString(folder) {
		return invalid("query parameter folder is %.40q; expected up to 100 ASCII letters, digits, dots, hyphens and underscores, with no dot at either end", folder)
	}
	if r.UserAgent() == goClient && !routes.Prefers(r.Header, routes.PreferPackage6) { // it would take the package for a lie
		return fmt.Errorf("%w: this command or Go client cannot verify the server's audit packages; upgrade it to 0.6.0 or later", base.ErrUnsupported)
	}
	asked := *r.URL
	if subject := r.Header.Values(routes.SubjectHeader); subject != nil {
		if selection.Pseudonym != "" || selection.Hold != "" {
			return invalid("header %s cannot be used with the query parameters pseudonym and hold", routes.SubjectHeader)
		}
		if selection.Pseudonym, err = export.PseudonymOf(v, subject[0]); err != nil {
			return err
		}
		if !partial {
			plan, err := s.opts.Retention(v).Shred(r.Context(), retention.ShredRequest{DataSubject: subject[0], DryRun: true, Partial: true})
			if err = export.RefuseUnattributed(subject[0], plan, err); err != nil {
				return err
			}
		}
		asked.RawQuery += "&pseudonym=" + selection.Pseudonym
	}
	selected, err := conditional.Select(r, conditional.State{}, 0)
	if err != nil {
		return err
	}
	if selected.Status != 0 {
		respond(w, r, selected, nil)
		return nil
	}
	leave, err := s.exports.enter(d.who, "audit packages")
	if err != nil {
		return err
	}
	defer leave()
	ctx, done := s.untilDrained(r.Context())
	defer func() { err = done(err) }()
	if options.View, err = s.cosigned(ctx, v); err != nil && !errors.Is(err, base.ErrReadOnly) { // a mirror cannot cosign
		return err
	}
	event := reads.Event{How: "AuditPackage", Range: true, Query: asked.RequestURI()}
	if len(selection.Tables) == 0 && len(selection.Prefix) > 0 && !selection.WithLog {
		event.Key = selection.Prefix
	} else if selection.Events != nil && !selection.WithLog {
		event.Key = []byte(events.KeyPrefix(selection.Events.Stream))
	}
	body := d.body.meter(w, event)
	defer func() {
		if out.head && out.written {
			err = nil
		}
		err = body.finish(err)
		out.written = out.written && !out.head && body.refusal() == nil
	}()
	out.Writer = body
	if !out.head {
		options.Progress = func(files int, _ int64) { body.setItems(uint64(files)) }
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Add("Vary", routes.SubjectHeader+", Prefer")
	unbuffered(h)
	buffered := bufio.NewWriterSize(out, piece)
	contentType, newArchive := "application/x-tar", export.NewTar
	if zipped {
		contentType, newArchive = "application/zip", export.NewZip
	}
	h.Set("Content-Type", contentType)
	archive := newArchive(buffered, "")
	defer archive.Abort()
	archive.SetTopFolder(folder)
	if _, err := export.Write(ctx, v, selection, archive, options); err != nil {
		return err
	}
	if err := archive.Commit(); err != nil {
		return err
	}
	return buffered.Flush()
}
