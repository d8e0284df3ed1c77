package server_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/server"
	"graven/internal/testkit/memnet"
)

// inFakeTime runs a test of timeouts or rates in a synctest bubble, and checks that it leaves nothing behind.
func inFakeTime(t *testing.T, test func(*testing.T)) {
	leavesNothing(t)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // net/http closes some connections after a delay
		test(t)
	})
}

// startInMemory is start for inFakeTime. Only the methods of the result can reach the server.
func startInMemory(t *testing.T, o server.Options) *running {
	r := unstarted(t, o)
	r.listenInMemory(t)
	return r
}

func (r *running) listenInMemory(t *testing.T) {
	r.network = new(memnet.Network)
	r.listen(t, &httptest.Server{Listener: r.network.Listen(), Config: &http.Server{Handler: r.handler}})
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	r.h1 = &http.Client{Transport: &http.Transport{DialContext: r.network.Dial}}
	r.h2 = &http.Client{Transport: &http.Transport{DialContext: r.network.Dial, Protocols: protocols}}
	t.Cleanup(r.h1.CloseIdleConnections)
	t.Cleanup(r.h2.CloseIdleConnections)
}
