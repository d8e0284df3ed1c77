package serve

import (
	"crypto/tls"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"

	"graven/cmd/graven/internal/cli"
	"graven/server"
)

// hangups keeps SIGHUP from ending a server, and reloads its certificates instead.
type hangups struct {
	reload atomic.Pointer[func()] // nil: the process has no certificates
}

// catchHangups handles SIGHUP until stop is called.
func catchHangups(a *cli.App) (h *hangups, stop func()) {
	h = &hangups{}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	var running sync.WaitGroup
	running.Go(func() {
		for range signals {
			if reload := h.reload.Load(); reload != nil {
				(*reload)()
			} else {
				a.Talk("SIGHUP: there is no --tls-cert to reload; changed settings require a restart")
			}
		}
	})
	return h, func() {
		signal.Stop(signals)
		close(signals)
		running.Wait()
	}
}

func (h *hangups) handleWith(reload func()) { h.reload.Store(&reload) }

// loadTLS returns the configuration that all listeners of a process share.
func (h *hangups) loadTLS(a *cli.App, files server.TLSFiles) (*tls.Config, error) {
	files.Report = func(err error) { a.Talk("%v", err) }
	config, reload, err := files.Reloadable()
	if err != nil {
		return nil, err
	}
	h.handleWith(func() {
		if err := reload(); err != nil {
			a.Talk("SIGHUP: the TLS files cannot be loaded, so the old ones stay in use: %v", err)
		} else {
			a.Talk("SIGHUP: reloaded the TLS files; changed settings require a restart")
		}
	})
	return config, nil
}
