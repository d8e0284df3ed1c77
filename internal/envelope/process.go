//go:build linux || darwin || freebsd

package envelope

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"time"

	"graven/internal/envelope/wire"
)

// worker is a worker process, as its parent sees it. The parent writes parcels, each of which is a
// length in 4 bytes and so many bytes: first the module, then batches. The worker writes frames.
// The id 0 belongs to the worker itself: it reports the start, and why the guest has ended.
type worker struct {
	process *exec.Cmd
	in, out *os.File
	replies *bufio.Reader // reads out
	exited  chan struct{} // closed when the process has ended
}

func (f Folder) logName() slog.Attr { return slog.String("folder", string(f)) }

// startWorker starts a worker, and waits until its guest has opened the vault.
func (f Folder) startWorker(ctx context.Context, o Options) (session, error) {
	w, err := spawn(f, o)
	if err != nil {
		return nil, fmt.Errorf("starting a worker process: %w", err)
	}
	defer context.AfterFunc(ctx, w.interrupt)()
	if err = w.load(o.Wasm, o.Timeout+slowStep); err != nil {
		if w.kill(); ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, err
	}
	return w, nil
}

func spawn(folder Folder, o Options) (*worker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	settings, err := json.Marshal(workerSettings{Cache: o.Cache, Memory: o.Memory})
	if err != nil {
		return nil, err
	}
	stdin, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	out, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	defer stdout.Close()
	cmd := exec.Command(self, "worker", string(folder))
	cmd.Env = append(os.Environ(), workerVariable+"="+string(settings))
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = stdin, stdout, o.Log, endWithParent()
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	w := &worker{process: cmd, in: in, out: out, replies: bufio.NewReaderSize(out, 64<<10), exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // the outcome is in ProcessState
		close(w.exited)
	}()
	return w, nil
}

// load sends the module, and waits for the reply to the start.
func (w *worker) load(module []byte, timeout time.Duration) error {
	if err := w.send(module, timeout); err != nil {
		return err
	}
	if err := w.out.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, _, err := w.receive()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return hung(timeout)
	}
	return errors.Join(err, w.out.SetReadDeadline(time.Time{}))
}

func (w *worker) send(parcel []byte, timeout time.Duration) error {
	return writeWithin(w.in, w.in.SetWriteDeadline, append(binary.BigEndian.AppendUint32(nil, uint32(len(parcel))), parcel...), timeout)
}

func (w *worker) receive() (uint32, wire.Message, error) {
	return readReply(w.replies, func(error) error {
		w.interrupt() // its pipe has ended, so it almost certainly has too
		<-w.exited
		return fmt.Errorf("the guest's process has ended (%v)", w.process.ProcessState)
	})
}

func (w *worker) interrupt() { _ = w.process.Process.Kill() } // it may have ended already

// kill ends the process and waits for that, so its locks are free afterwards.
func (w *worker) kill() {
	w.interrupt()
	<-w.exited
	_, _ = w.in.Close(), w.out.Close()
}
