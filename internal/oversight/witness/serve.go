package witness

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// Bounds on who asks, whom nobody knows.
const (
	patience   = 10 * time.Second // for a request's body, and for its answer
	shortBody  = 16 << 10         // bytes of a body that there is always room for: some 10 signatures
	longBodies = 64               // that may be in memory at a time: 33 MiB
)

// Handler answers logs and monitors. It may stand below a prefix that was stripped.
func (w *Witness) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+tlog.AddCheckpointPath, w.AddCheckpoint)
	mux.HandleFunc("POST "+tlog.SignSubtreePath, w.SignSubtrees(w.cosigners))
	mux.HandleFunc("GET /{log}/checkpoint", w.getCheckpoint)
	mux.HandleFunc("GET /livez", func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprintln(rw, "ok") })
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		hurry(rw)
		mux.ServeHTTP(rw, r)
	})
}

// hurry bounds how long a request may take to come, and its answer to go. What it cannot bound,
// such as an answer into a buffer, needs no bound.
func hurry(rw http.ResponseWriter) {
	c, now := http.NewResponseController(rw), time.Now()
	_, _ = c.SetReadDeadline(now.Add(patience)), c.SetWriteDeadline(now.Add(2*patience))
}

// AddCheckpoint answers add-checkpoint of C2SP tlog-witness. Handler has it; a mirror puts it
// beside what else it answers.
func (w *Witness) AddCheckpoint(rw http.ResponseWriter, r *http.Request) { w.post(rw, r, w.Submit) }

// SignSubtrees answers sign-subtree of C2SP tlog-witness for some cosigners, which need not be the
// witness's own: a mirror has others.
func (w *Witness) SignSubtrees(cosigners []*proof.Cosigner) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		w.post(rw, r, func(body []byte) ([]byte, error) {
			return SignSubtree(body, cosigners, func(origin string) bool { return w.logs[origin] != nil })
		})
	}
}

// post has a request's body signed.
func (w *Witness) post(rw http.ResponseWriter, r *http.Request, sign func(body []byte) (lines []byte, err error)) {
	hurry(rw)
	body, err := io.ReadAll(io.LimitReader(r.Body, shortBody))
	if err == nil && len(body) == shortBody {
		select {
		case w.long <- struct{}{}:
			defer func() { <-w.long }()
		default:
			w.answer(rw, nil, fmt.Errorf("%w: too many large requests at once", base.ErrBusy))
			return
		}
		var rest []byte
		rest, err = io.ReadAll(http.MaxBytesReader(rw, r.Body, tlog.MaxSubmission-shortBody))
		body = append(body, rest...)
	}
	if err != nil {
		w.answer(rw, nil, &Refusal{Status: http.StatusBadRequest, Err: fmt.Errorf("the request's body: %w", err)})
		return
	}
	lines, err := sign(body)
	w.answer(rw, lines, err)
}

// answer says how a submission ended.
func (w *Witness) answer(rw http.ResponseWriter, lines []byte, err error) {
	var refused *Refusal
	status, kind, text := http.StatusOK, "text/plain; charset=utf-8", lines
	switch {
	case err == nil:
	case errors.As(err, &refused) && refused.Status == http.StatusConflict:
		status, kind, text = refused.Status, tlog.SizeType, fmt.Appendf(nil, "%d\n", refused.Size)
	case refused != nil:
		status, text = refused.Status, fmt.Appendf(nil, "%v\n", err)
	case errors.Is(err, base.ErrBusy), errors.Is(err, base.ErrFull):
		status, text = http.StatusServiceUnavailable, []byte("the witness is out of resources; try again later\n")
	default: // why, the operator knows: it is about his disk
		status, text = http.StatusInternalServerError, []byte("the witness cannot cosign this log until its operator repairs it\n")
	}
	w.metrics.count(status)
	h := rw.Header()
	h.Set("Content-Type", kind)
	h.Set("X-Content-Type-Options", "nosniff")
	rw.WriteHeader(status)
	_, _ = rw.Write(text) // who has gone asks again
}

// getCheckpoint answers monitors.
func (w *Witness) getCheckpoint(rw http.ResponseWriter, r *http.Request) {
	var last *taken
	if l := w.byHash[r.PathValue("log")]; l != nil {
		last = l.last.Load()
	}
	if last == nil {
		http.Error(rw, "this witness has not cosigned a log whose origin has this SHA-256", http.StatusNotFound)
		return
	}
	rw.Header().Set("Content-Type", "text/plain; charset=utf-8")
	rw.Header().Set("Cache-Control", "no-store")
	_, _ = rw.Write(last.note)
}
