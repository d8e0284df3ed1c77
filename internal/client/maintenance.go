package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"connectrpc.com/connect"

	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/wire/maintenance"
)

// Maintenance has a server check and back up its own files. Nothing that it returns is proven. It is safe for
// concurrent use.
type Maintenance struct{ line line }

// NewMaintenance needs neither the vault nor the key of the options. It asks the server nothing yet.
func NewMaintenance(o Options) (*Maintenance, error) {
	l, err := o.dial()
	if err != nil {
		return nil, err
	}
	return &Maintenance{l}, nil
}

// Maintenance returns that of the client's server.
func (c *Client) Maintenance() *Maintenance { return &Maintenance{c.line} }

// Vaults lists, by name, the vaults in which the caller has the role audit or admin. A cluster node lists those of its region.
func (m *Maintenance) Vaults(ctx context.Context) ([]maintenance.Vault, error) {
	list, err := m.VaultList(ctx)
	return list.Vaults, err
}

// VaultList is like [Maintenance.Vaults], and also says whether the list may lack a vault.
func (m *Maintenance) VaultList(ctx context.Context) (maintenance.VaultList, error) {
	var said maintenance.VaultList
	text, err := m.line.get(ctx, "/vaults", proof.MaxFile)
	if err != nil {
		return said, err
	}
	if err := notice.Unmarshal(text, &said); err != nil {
		return maintenance.VaultList{}, lie(fmt.Errorf("the list of vaults: %w", err))
	}
	return said, nil
}

// CheckOptions say how a server checks a vault.
type CheckOptions struct {
	Quick  bool // skip the bytes of values
	Resume bool // skip the sealed blocks that an interrupted check has verified
	Ledger bool // also check the files of the vault's read ledger
	// Event receives the progress, and findings as they are made. It may be nil.
	Event func(maintenance.Event)
}

// Check has the server verify all files of a vault, and requires the role admin. The check ends with ctx. Damage is in
// the results, and is not an error. While another check runs, the error has the code unavailable.
func (m *Maintenance) Check(ctx context.Context, vault string, o CheckOptions) ([]maintenance.Result, error) {
	last, err := m.run(ctx, fmt.Sprintf("/checks/%s?quick=%t&resume=%t&ledger=%t", url.PathEscape(vault), o.Quick, o.Resume, o.Ledger), o.Event)
	if err == nil && (len(last.Results) == 0 || last.Results[0].Vault != vault) {
		return nil, lie(fmt.Errorf("the check has no result for vault %q", vault))
	}
	return last.Results, err
}

// VerifySnapshot has the server verify a snapshot, as [Maintenance.Check] does for a vault. With replay it also rebuilds
// the state from the first record on.
func (m *Maintenance) VerifySnapshot(ctx context.Context, vault string, number uint64, replay bool) (*maintenance.Snapshot, error) {
	last, err := m.run(ctx, fmt.Sprintf("/checks/%s/snapshots/%d?replay=%t", url.PathEscape(vault), number, replay), nil)
	if err == nil && (last.Snapshot == nil || last.Snapshot.Number != number) {
		return nil, lie(fmt.Errorf("the answer has no report on snapshot %d", number))
	}
	return last.Snapshot, err
}

// Backup returns the stream of a vault's backup, and requires the role audit. request says what an earlier backup has;
// if it is empty, everything is sent. docs/format.md specifies both. If the server fails later, Read returns its error.
func (m *Maintenance) Backup(ctx context.Context, vault string, request []byte) (io.ReadCloser, error) {
	s, err := m.open(ctx, "/backups/"+url.PathEscape(vault), request)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// EventError returns the error of a result or an event as any other refusal of the server. It is nil for nil.
func EventError(e *maintenance.Error) error {
	if e == nil {
		return nil
	}
	code := connect.CodeUnknown
	_ = code.UnmarshalText([]byte(e.Code)) // a newer server may have other codes
	said := connect.NewError(code, errors.New(e.Message))
	said.Meta().Set(errorKindHeader, e.Kind)
	said.Meta().Set(errreason.Header, e.Refusal)
	said.Meta().Set(notice.Header, e.Commands)
	return classify(&refusal{http.StatusOK, said})
}

// run returns the last event of a request, and gives the others to each.
func (m *Maintenance) run(ctx context.Context, path string, each func(maintenance.Event)) (maintenance.Event, error) {
	s, err := m.open(ctx, path, nil)
	if err != nil {
		return maintenance.Event{}, err
	}
	defer s.Close()
	for {
		e, err := s.next()
		if err != nil || e.Done {
			return e, err
		}
		if each != nil {
			each(e)
		}
	}
}

func (m *Maintenance) open(ctx context.Context, path string, body []byte) (*eventStream, error) {
	for tries := m.line.attempts(); ; {
		a, err := m.line.ask(ctx, http.MethodPost, path, bytes.NewReader(body), int64(len(body)))
		if err == nil {
			return &eventStream{ctx: ctx, Closer: a.Body, in: bufio.NewReaderSize(a.Body, 64<<10)}, nil
		}
		if !tries.again(ctx, err) {
			return nil, err
		}
	}
}

// eventStream reads the events of a response. As a reader it has the bytes after its data events.
type eventStream struct {
	ctx context.Context
	io.Closer
	in   *bufio.Reader
	left int   // bytes of the present data event
	err  error // that ended Read
}

func (s *eventStream) next() (e maintenance.Event, err error) {
	var line []byte
	for err = bufio.ErrBufferFull; errors.Is(err, bufio.ErrBufferFull); {
		if len(line) > proof.MaxFile {
			return e, tooLarge("an event", proof.MaxFile)
		}
		var part []byte
		part, err = s.in.ReadSlice('\n')
		line = append(line, part...)
	}
	if err != nil {
		return e, s.cutOff(err)
	}
	if err := notice.Unmarshal(line, &e); err != nil || e.Data < 0 {
		return e, lie(fmt.Errorf("%.100q is not an event", line))
	}
	return e, EventError(e.Error)
}

// cutOff never matches [io.EOF], so that nobody takes the stream for complete.
func (s *eventStream) cutOff(err error) error {
	return cmp.Or[error](s.ctx.Err(), connect.NewError(connect.CodeUnavailable, errors.New("the connection ended before the server had finished: "+err.Error())))
}

// Read implements [io.Reader].
func (s *eventStream) Read(p []byte) (int, error) {
	for s.left == 0 && s.err == nil {
		var e maintenance.Event
		if e, s.err = s.next(); s.err == nil && e.Done {
			s.err = io.EOF
		}
		s.left = e.Data
	}
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.in.Read(p[:min(len(p), s.left)])
	if s.left -= n; err != nil {
		s.err = s.cutOff(err)
	}
	return n, s.err
}
