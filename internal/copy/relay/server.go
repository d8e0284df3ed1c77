package relay

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"

	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// Limits in bytes.
const (
	maxName   = 1024 // of a key or a version id, as in S3
	maxObject = 5 << 40
	// uploadMemory is for all uploads of a server. An upload that needs more runs alone.
	uploadMemory = 64 << 20
)

// Server answers the requests of one tenant. It is safe for concurrent use, and its caller bounds the number of connections.
type Server struct {
	bucket archive.Bucket
	prefix string
	keys   keybackup.Place
	site   func() keybackup.Site // of keys; may be nil
	memory *semaphore.Weighted
	guard  guard

	folder   archive.Folder // nil unless the archive is one
	folderMu sync.Mutex     // one request at a time, which bounds their memory
}

// NewServer gives access to the objects under a prefix, which ends with a slash, and to all of keys. bucket and keys may be nil.
func NewServer(bucket archive.Bucket, prefix string, keys keybackup.Place) *Server {
	return &Server{bucket: bucket, prefix: prefix, keys: keys, memory: semaphore.NewWeighted(uploadMemory)}
}

// OfferSite lets the worker ask where its key backup is. Call it before Serve.
func (s *Server) OfferSite(site func() keybackup.Site) { s.site = site }

// Serve answers one request, and closes the connection.
func (s *Server) Serve(ctx context.Context, conn io.ReadWriteCloser) {
	ctx, cancel := context.WithCancel(ctx)
	x := &exchange{in: bufio.NewReaderSize(conn, maxLine), out: conn, cancel: cancel}
	defer x.watching.Wait()
	defer cancel()
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	err := s.answer(ctx, x)
	if x.last.Last, x.last.Error = true, failureOf(err); ctx.Err() == nil {
		_ = send(conn, x.last) // the client may have gone
	}
}

func (s *Server) answer(ctx context.Context, x *exchange) error {
	if err := receive(x.in, &x.request); err != nil {
		return fmt.Errorf("%w: the request to the supervisor is malformed", base.ErrInvalid)
	}
	if x.Op == opFolder && s.folder != nil {
		return s.useFolder(ctx, x)
	}
	if err := s.check(x.request); err != nil {
		return err
	}
	if x.Op == opPut {
		return s.put(ctx, x)
	}
	content, err := io.ReadAll(x)
	if err != nil {
		return err
	}
	if x.Op >= opReadFile {
		return s.useKeys(ctx, x, content)
	}
	return s.useBucket(ctx, x)
}

// check refuses what is outside the tenant's places or limits.
func (s *Server) check(r request) error {
	name, inside := strings.CutPrefix(r.Object.Key, s.prefix)
	switch {
	case r.Op >= opReadFile:
		inside = s.keys != nil && (r.Op == opCheckFiles || r.Op == opSite || r.Op == opListFiles && r.Object.Key == "." || isPlain(r.Object.Key))
	case s.bucket == nil, r.Op == opLocking:
		inside = s.bucket != nil
	case r.Op == opList, r.Op == opFolders:
		inside = inside && (name == "" || isPlain(strings.TrimSuffix(name, "/")))
	default:
		inside = inside && isPlain(name)
	}
	// Some object stores use a version id as a file name.
	if version := r.Object.Version; !inside || strings.ContainsFunc(version, isSpecial) || strings.Contains("/"+version+"/", "/../") {
		return fmt.Errorf("%w: %.200q is not in this tenant's archive or key backup", base.ErrDenied, r.Object.Key)
	}
	maxBody := map[operation]int64{opPut: maxObject, opReplaceFile: keybackup.MaxFile}[r.Op]
	if mode := r.Lock.Mode; max(len(r.Object.Key), len(r.Object.Version)) > maxName || r.Size < 0 || r.Size > maxBody ||
		r.Offset < 0 || max(r.Offset, r.Length) > maxObject || mode != "" && mode != retention.Governance && mode != retention.Compliance {
		return fmt.Errorf("%w: the request for %.200q has a name, size, range or lock that the supervisor does not accept", base.ErrInvalid, r.Object.Key)
	}
	return nil
}

// isPlain reports whether a relative name stays below its folder, also if a server or proxy decodes or cleans paths. It
// excludes hidden names, which a place uses for itself.
func isPlain(name string) bool {
	return fs.ValidPath(name) && !strings.Contains("/"+name, "/.") && !strings.ContainsFunc(name, isSpecial)
}

func isSpecial(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`\%;?#&`, r) }

func (s *Server) put(ctx context.Context, x *exchange) (err error) {
	memory := min(s3bucket.UploadMemory(x.Size), uploadMemory)
	if err := s.memory.Acquire(ctx, memory); err != nil {
		return err
	}
	defer s.memory.Release(memory)
	x.last.Listed.Object, err = s.bucket.Put(ctx, x.Object.Key, s.guard.upload(x.Object.Key, x), x.PutOptions)
	return err
}

var errOperation = fmt.Errorf("%w: the supervisor does not know this request", base.ErrInvalid)

func (s *Server) useBucket(ctx context.Context, x *exchange) (err error) {
	switch x.Op {
	case opGet:
		body, found, err := s.bucket.Get(ctx, x.Object, x.Offset, x.Length)
		if err != nil {
			return err
		}
		defer body.Close()
		if err = send(x.out, answer{Listed: archive.Listed{Object: found}}); err == nil {
			_, err = io.Copy(io.MultiWriter(s.guard.watch(found, x.Offset), x), body)
		}
		return err
	case opList:
		for l, err := range s.bucket.List(ctx, x.Object.Key) {
			if err == nil {
				err = send(x.out, answer{Listed: l})
			}
			if err != nil {
				return err
			}
		}
	case opFolders:
		err = x.sendNames(s.bucket.Folders(ctx, x.Object.Key))
	case opDelete:
		if err = s.guard.mayDelete(x.Object.Key); err == nil {
			err = s.bucket.Delete(ctx, x.Object)
		}
	case opPermit:
		x.last.Permit, err = s.guard.permit(ctx, s.bucket, strings.TrimPrefix(x.Object.Key, s.prefix))
	case opLocking:
		x.last.Locking, err = s.bucket.Locking(ctx)
	case opLock:
		x.last.Lock, err = s.bucket.Lock(ctx, x.Object)
	case opRetain:
		err = s.bucket.Retain(ctx, x.Object, x.Lock, false)
	case opHold:
		err = s.bucket.Hold(ctx, x.Object, x.Lock.Hold)
	default:
		err = errOperation
	}
	return err
}

func (s *Server) useKeys(ctx context.Context, x *exchange, content []byte) (err error) {
	switch x.Op {
	case opReadFile:
		if content, x.last.Listed.Version, err = s.keys.Read(ctx, x.Object.Key); err == nil {
			_, err = x.Write(content)
		}
	case opReplaceFile:
		err = s.keys.Replace(ctx, x.Object.Key, content, x.Object.Version)
	case opListFiles:
		err = x.sendNames(s.keys.List(ctx, x.Object.Key))
	case opCheckFiles:
		err = s.keys.Check(ctx)
	case opSite:
		if s.site != nil {
			x.last.Site = s.site()
		}
	default:
		err = errOperation
	}
	return err
}

// exchange is a request that is being answered. It reads the request's body, and writes that of the answer.
type exchange struct {
	request
	last answer

	in       *bufio.Reader
	out      io.Writer
	read     int64 // bytes of the body, and then the confirming one
	cancel   func()
	watching sync.WaitGroup
}

var errUnconfirmed = errors.New("the worker has abandoned its request")

func (x *exchange) Read(p []byte) (int, error) {
	if x.read < x.Size {
		n, err := x.in.Read(p[:min(int64(len(p)), x.Size-x.read)])
		if x.read += int64(n); err != nil {
			return n, errUnconfirmed
		}
		return n, nil
	}
	if x.read == x.Size {
		if _, err := x.in.ReadByte(); err != nil {
			return 0, errUnconfirmed
		}
		x.read++
		x.watching.Go(func() {
			_, _ = x.in.ReadByte() // it returns when the client hangs up
			x.cancel()
		})
	}
	return 0, io.EOF
}

func (x *exchange) Write(p []byte) (int, error) {
	if err := send(x.out, answer{Bytes: len(p)}); err != nil {
		return 0, err
	}
	return x.out.Write(p)
}

func (x *exchange) sendNames(names []string, err error) error {
	for _, name := range names {
		err = cmp.Or(err, send(x.out, answer{Listed: archive.Listed{Object: archive.Object{Key: name}}}))
	}
	return err
}
