package relay

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
)

// The supervisor writes a tenant's folder itself, as it would for an untrusted server, so a worker has no access to the
// files. After the line of opFolder, the two ends take turns to send a stream, which has the form of an answer. The
// worker's first is a folderCall. The supervisor's are folderReply. If one asks, the worker sends its vault's output.

// maxFolderCall bounds a folderCall, in bytes.
const maxFolderCall = 32 << 20

type folderCall struct {
	Begin  *archive.Round
	Backup string // the vault, if Begin is nil
}

type folderReply struct {
	Ask []byte // the request for [backup.Source.Ask]; nil in the last reply

	State  archive.FolderState
	Report *backup.Report
	Error  *failure
}

// OfferFolder lets the worker back up to a folder. Call it before Serve.
func (s *Server) OfferFolder(f archive.Folder) { s.folder = f }

func (s *Server) useFolder(ctx context.Context, x *exchange) (err error) {
	s.folderMu.Lock()
	defer s.folderMu.Unlock()
	peer := streams{ctx, x.in, x.out}
	var c folderCall
	if err := peer.receiveJSON(&c, maxFolderCall); err != nil {
		return fmt.Errorf("%w: the request to the supervisor is malformed", base.ErrInvalid)
	}
	var reply folderReply
	if c.Begin != nil {
		reply.State, err = s.folder.Begin(ctx, *c.Begin)
	} else {
		reply.Report, err = s.folder.Backup(ctx, backup.Source{Name: c.Backup, Ask: func(_ context.Context, request []byte) (io.ReadCloser, error) {
			return io.NopCloser(peer.receive()), peer.sendJSON(folderReply{Ask: request})
		}})
	}
	reply.Error = failureOf(err)
	return peer.sendJSON(reply)
}

// NewFolder returns the folder of a [Server]. name is for reports.
func NewFolder(dial Dial, name string) archive.Folder { return folder{dial, name} }

type folder struct {
	dial Dial
	name string
}

func (f folder) String() string { return f.name }

func (f folder) Begin(ctx context.Context, r archive.Round) (archive.FolderState, error) {
	reply, err := f.call(ctx, folderCall{Begin: &r}, backup.Source{})
	return reply.State, err
}

func (f folder) Backup(ctx context.Context, from backup.Source) (*backup.Report, error) {
	reply, err := f.call(ctx, folderCall{Backup: from.Name}, from)
	return reply.Report, err
}

// call returns the last reply, and its error.
func (f folder) call(ctx context.Context, c folderCall, from backup.Source) (folderReply, error) {
	conn, err := f.dial(ctx)
	if err != nil {
		return folderReply{}, broken(ctx, err)
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	peer := streams{ctx, bufio.NewReaderSize(conn, maxLine), conn}
	if err := cmp.Or(send(conn, request{Op: opFolder}), peer.sendJSON(c)); err != nil {
		return folderReply{}, broken(ctx, err)
	}
	for {
		var reply folderReply
		switch err := peer.receiveJSON(&reply, math.MaxInt64); {
		case err != nil:
			return reply, err
		case reply.Error != nil:
			return reply, reply.Error
		case reply.Ask == nil:
			return reply, nil
		}
		body, err := from.Ask(ctx, reply.Ask)
		if err != nil {
			return reply, err
		}
		// The supervisor may reply before it has read everything. It asks again only after the end of a stream.
		sending.Go(func() { _ = errors.Join(peer.send(body), body.Close()) }) // the reply has the outcome
	}
}

// streams is one end of a connection for opFolder.
type streams struct {
	ctx context.Context
	in  *bufio.Reader
	out io.Writer
}

// send passes on the bytes of a reader, and its error.
func (s streams) send(r io.Reader) error {
	_, err := io.Copy(&exchange{out: s.out}, r)
	return send(s.out, answer{Last: true, Error: failureOf(err)})
}

func (s streams) receive() io.Reader { return &call{ctx: s.ctx, in: s.in} }

func (s streams) sendJSON(message any) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return s.send(bytes.NewReader(text))
}

func (s streams) receiveJSON(message any, limit int64) error {
	text, err := io.ReadAll(io.LimitReader(s.receive(), limit))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, message)
}
