package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/verify"
)

// PackageRequest says which audit package a server should write.
type PackageRequest struct {
	pack.Selection
	// At is the newest record that counts. 0 means the newest one.
	At uint64
	// Unsigned asks for a report without a signature, which is all that a mirror can give.
	Unsigned bool
	// Verified is called after each file that has been verified, with the totals so far. It may be nil.
	Verified func(files int, bytes int64)
	// VerifiedShare is called with it, with an estimate of how much is verified, from 0 to 1. It may be nil.
	VerifiedShare func(done float64)
	// DataSubject selects the values of one person. It is sent in a header. Only the server can tell its pseudonym, so that
	// step is not verified.
	DataSubject string
	// Partial asks for those values even if the person has other data, which was stored without the subject.
	Partial bool
}

func (r *PackageRequest) query() string {
	q := url.Values{"table": r.Tables}
	set := func(given bool, name, value string) {
		if given {
			q.Set(name, value)
		}
	}
	set(len(r.Prefix) > 0, "prefix", string(r.Prefix))
	set(r.Hold != "", "hold", r.Hold)
	set(r.Pseudonym != "", "pseudonym", r.Pseudonym)
	set(!r.Dates.From.IsZero(), "from", r.Dates.From.UTC().Format(pack.TimeLayout))
	set(!r.Dates.Before.IsZero(), "before", r.Dates.Before.UTC().Format(pack.TimeLayout))
	if r.Events != nil {
		q.Set("events", string(r.Events.AppendJSON(nil)))
	}
	set(r.OwnDates, "own-dates", "true")
	set(r.Partial, "partial", "true")
	set(r.WithLog, "log", "true")
	set(r.Unsigned, "unsigned", "true")
	set(r.At > 0, "seq", strconv.FormatUint(r.At, 10))
	return q.Encode()
}

// AuditPackage downloads an audit package and verifies it. It requires the role audit for the entire vault.
//
// unpack is called once with a tar stream, and returns the files that it has stored, for example with export.Unpack and an
// export.Folder of package [graven/internal/oversight/pack/export]. The package must be valid, have the selection and the position that
// were asked for, and belong to the history that the client knows. After an error the caller must discard the files.
func (c *Client) AuditPackage(ctx context.Context, r PackageRequest, unpack func(io.Reader) (fs.FS, error)) (*verify.Result, error) {
	var headers []string
	if s := r.DataSubject; strings.Trim(s, " ") != s || strings.ContainsFunc(s, unicode.IsControl) { // a header would name another person
		return nil, errors.New("the data subject has a control character or a blank at either end, so it cannot be sent; export from the store")
	} else if s != "" {
		headers = []string{"Graven-Data-Subject", s}
	}
	if r.Events != nil {
		if s, err := events.NewSearch(*r.Events); err == nil { // the server reports a malformed one
			r.Events = &s.Query // with the aliases that the package will have
		}
	}
	if err := c.Update(ctx); err != nil { // it also follows a change of the log's key
		return nil, err
	}
	verifier := c.memory.verifier.Load().AtLeast(c.memory.newest().Size)
	files, err := c.downloadPackage(ctx, "/packages/"+url.PathEscape(c.vault)+"?"+r.query(), headers, unpack)
	if err != nil {
		return nil, err
	}
	result, err := verify.Package(ctx, files, verifier, verify.Options{AllowUnsigned: r.Unsigned, Progress: r.Verified, Share: r.VerifiedShare})
	if _, local := errors.AsType[*fs.PathError](err); local || ctx.Err() != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	if err != nil {
		return nil, lie(err)
	}
	report, at := result.Report, r.At
	if at == 0 {
		at = report.Checkpoint.Size - 1
	}
	if r.DataSubject != "" {
		r.Pseudonym = report.Selection.Pseudonym
	}
	if report.Version < 6 {
		return nil, fmt.Errorf("%w: the server's audit packages can name data outside their selection; upgrade it to 0.6.0 or later", errors.ErrUnsupported)
	}
	if r.DataSubject != "" && r.Pseudonym == "" {
		return nil, lie(errors.New("the package ignores the data subject"))
	}
	got, _ := report.Selection.MarshalJSON() // it never fails
	if want, _ := r.Selection.MarshalJSON(); !bytes.Equal(got, want) || report.Position != at {
		return nil, lie(fmt.Errorf("the package has the selection %s at record %d, but %s at record %d was asked for", got, report.Position, want, at))
	}
	if err := c.Accept(ctx, result.Proof.Note()); err != nil {
		return nil, err
	}
	return result, nil
}

func (c *Client) downloadPackage(ctx context.Context, path string, headers []string, unpack func(io.Reader) (fs.FS, error)) (fs.FS, error) {
	a, err := c.line.ask(ctx, http.MethodGet, path, nil, 0, headers...)
	for tries := c.line.attempts(); err != nil && tries.again(ctx, err); {
		a, err = c.line.ask(ctx, http.MethodGet, path, nil, 0, headers...)
	}
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	var end tail
	stream := io.TeeReader(a.Body, &end)
	files, err := unpack(stream)
	if err == nil {
		return files, nil
	}
	_, _ = io.CopyN(io.Discard, stream, tailSize) // unpack may have stopped in the line with the reason
	if i := bytes.LastIndex(end, []byte(pack.StreamError)); i >= 0 {
		if said := new(lateError); json.Unmarshal(end[i+len(pack.StreamError):], said) == nil {
			return nil, said.err()
		}
	}
	return nil, errors.Join(err, ctx.Err())
}

const tailSize = 8 << 10

// tail keeps at least the last tailSize bytes that were written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	if len(*t) > 2*tailSize {
		*t = append((*t)[:0], (*t)[len(*t)-tailSize:]...)
	}
	*t = append(*t, p[max(0, len(p)-tailSize):]...)
	return len(p), nil
}
