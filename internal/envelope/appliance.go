//go:build linux || darwin || freebsd

package envelope

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/image"
	"graven/internal/envelope/link"
	"graven/internal/envelope/logsigner"
	"graven/internal/envelope/wire"
	"graven/internal/util/durable"
)

const (
	keyImageName = "keys.img"
	// bootWait is how long an appliance may take to boot, in addition to [Options.Timeout].
	bootWait = time.Minute
	// reconnectEvery bounds the time in which a booted appliance is not served. Trying costs little.
	reconnectEvery = 2 * time.Second
)

// InitAppliance creates the two empty disks of an appliance in a folder that is missing or empty.
// The appliance never formats a disk, so it cannot destroy one that was attached by mistake.
func (f Folder) InitAppliance(storeBytes int64) error {
	if err := f.makeEmpty(); err != nil {
		return err
	}
	if err := image.FormatFile(f.path(imageName), storeBytes, false); err != nil {
		return err
	}
	if err := image.FormatFile(f.path(keyImageName), logsigner.KeyDiskBytes, false); err != nil {
		return errors.Join(err, os.Remove(f.path(imageName)))
	}
	return durable.SyncPath(f.path(".."))
}

// IsAppliance reports whether the folder holds the disks of an appliance.
func (f Folder) IsAppliance() bool {
	_, err := os.Lstat(f.path(keyImageName))
	return err == nil && !f.Exists()
}

// Attach is [Start] for the guest in a seL4 appliance, whose serial channel is a Unix socket.
// Of the options it uses Timeout and Log.
func Attach(ctx context.Context, socket string, o Options) (*Guest, error) {
	if info, err := os.Stat(socket); err == nil && info.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("%w: %s is not a socket; name the channel.sock of a running appliance", base.ErrInvalid, socket)
	}
	start := func(ctx context.Context, o Options) (session, error) { return connect(ctx, socket, o.Timeout) }
	g := newGuest(start, slog.String("appliance", socket), o)
	g.longestPause = reconnectEvery
	return g.open(ctx)
}

// channel is a connection to an appliance. The engine keeps running after it ends, until the next one restarts it.
type channel struct {
	conn net.Conn
	run  *link.Run
}

func connect(ctx context.Context, socket string, timeout time.Duration) (session, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w; each boot makes a new socket, so give it to this user again with chown", err)
	}
	if err != nil {
		return nil, fmt.Errorf("the appliance is not running, or another server is using it: %w", err)
	}
	c := &channel{conn: conn}
	defer context.AfterFunc(ctx, c.interrupt)()
	if err := c.open(timeout); err != nil {
		c.kill()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, err
	}
	return c, nil
}

// open starts the engine, and waits until it has opened the vault.
func (c *channel) open(timeout time.Duration) error {
	err := c.conn.SetDeadline(time.Now().Add(timeout + bootWait))
	if err == nil {
		c.run, err = link.Start(c.conn, rand.Text())
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the appliance did not answer within %v; stop any other server that uses it, and see its console", timeout+bootWait)
	}
	if err == nil {
		err = c.conn.SetDeadline(time.Now().Add(timeout + slowStep))
	}
	if err != nil {
		return channelFailed(err)
	}
	_, _, err = c.receive()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return hung(timeout + slowStep)
	}
	return errors.Join(err, c.conn.SetDeadline(time.Time{}))
}

func (c *channel) send(batch []byte, timeout time.Duration) error {
	return writeWithin(c.run, c.conn.SetWriteDeadline, batch, timeout)
}

func (c *channel) receive() (uint32, wire.Message, error) { return readReply(c.run, channelFailed) }

func channelFailed(err error) error {
	if errors.Is(err, link.ErrEnded) {
		return err
	}
	return fmt.Errorf("the channel to the appliance has failed: %w", err)
}

func (c *channel) interrupt() { _ = c.conn.Close() } // it may be closed already

func (c *channel) kill() { c.interrupt() }
