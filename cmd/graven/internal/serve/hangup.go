package serve

import (
	"crypto/tls"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server"
	"graven/internal/server/safeguards"
)

// hangups keeps SIGHUP from ending a server, and reloads its certificates instead.
type hangups struct {
	reload atomic.Pointer[func()] // nil: the process has no certificates
	loaded atomic.Pointer[server.TLS]

	systemd systemd
	// forward, in a gateway of tenants, passes the result of a reload to the supervisor.
	forward atomic.Pointer[func(failure error)]
}

// catchHangups handles SIGHUP until stop is called. Once a day it warns of certificates that expire soon.
func catchHangups(a *cli.App) (h *hangups, stop func()) {
	h = &hangups{systemd: takeSystemd(a)}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	var running sync.WaitGroup
	running.Go(func() {
		daily := time.NewTicker(24 * time.Hour)
		defer daily.Stop()
		for {
			select {
			case <-daily.C:
			case _, open := <-signals:
				if !open {
					return
				}
				if reload := h.reload.Load(); reload != nil {
					(*reload)()
				} else {
					a.Talk("SIGHUP: there is no --tls-cert to reload; changed settings require a restart")
					h.report(nil)
				}
			}
			h.warnOfExpiry(a)
		}
	})
	return h, func() {
		signal.Stop(signals)
		close(signals)
		running.Wait()
	}
}

func (h *hangups) handleWith(reload func()) { h.reload.Store(&reload) }

func (h *hangups) forwardTo(supervisor func(failure error)) { h.forward.Store(&supervisor) }

// report passes on the result of a reload.
func (h *hangups) report(failure error) {
	if forward := h.forward.Load(); forward != nil {
		(*forward)(failure)
	}
	h.systemd.reloaded(failure)
}

// loadTLS returns the configuration that all listeners of a process share.
func (h *hangups) loadTLS(a *cli.App, files server.TLSFiles) (*tls.Config, error) {
	files.Report = func(err error) { a.Talk("%v", err) }
	loaded, err := files.Load()
	if err != nil {
		return nil, err
	}
	h.loaded.Store(loaded)
	h.warnOfExpiry(a)
	h.handleWith(func() {
		err := loaded.Reload()
		if err != nil {
			a.Talk("SIGHUP: the TLS files cannot be loaded, so the old ones stay in use: %v", err)
		} else {
			a.Talk("SIGHUP: reloaded the TLS files; changed settings require a restart")
		}
		h.report(err)
	})
	return loaded.Config(), nil
}

func (h *hangups) certificates() []safeguards.Certificate {
	if loaded := h.loaded.Load(); loaded != nil {
		return loaded.Certificates()
	}
	return nil
}

func (h *hangups) warnOfExpiry(a *cli.App) {
	for _, c := range h.certificates() {
		if warning := safeguards.Certificate(c).Warning(time.Now()); warning != "" {
			a.Talk("warning: %s", warning)
		}
	}
}
