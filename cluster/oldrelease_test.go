package cluster

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"graven"
	"graven/cluster/groups"
	"graven/internal/format/stampkeys"
	"graven/record"
	"graven/record/retention"
)

// oldRelease is a network on which node 3 knows none of the requests for retention.
type oldRelease struct{ Network }

var newRoutes = regexp.MustCompile(`/(keyring|clock|shredded|commit-facts)`)

func (o oldRelease) Client(to groups.NodeID) *http.Client {
	next := o.Network.Client(to).Transport
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		if to == 3 && newRoutes.MatchString(r.URL.Path) {
			r = r.Clone(r.Context())
			r.URL.Path = "/unknown"
		}
		return next.RoundTrip(r)
	})}
}

func TestOldNodePreventsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, func(o *Options, _ *graven.Options) { o.Shards, o.Network = 1, oldRelease{o.Network} }, "", "", "")
		for _, leader := range []groups.NodeID{1, 3} {
			l.give(1, leader)
			l.put(l.node(1), "main", "key", "v")
			v := l.replica(l.machines[1])
			if err := setClass(t.Context(), v, "people", "1y"); !errors.Is(err, graven.ErrReadOnly) || !strings.Contains(err.Error(), `["node3"] run a release`) || retains(v) {
				t.Errorf("with leader %d the error is %v", leader, err)
			}
			tx := &graven.Tx{}
			tx.In(record.SpaceSystem)
			tx.Put([]byte(stampkeys.Settings), graven.Bytes(nil), graven.PutOptions{})
			if _, err := v.Commit(t.Context(), tx); !errors.Is(err, graven.ErrReadOnly) || !strings.Contains(err.Error(), `["node3"] run a release`) {
				t.Errorf("time stamps with leader %d: %v", leader, err)
			}
		}
		l.stop()
	})
}

// release020 is a network on which node 3 does not say that it knows bindings.
type release020 struct{ Network }

func (o release020) Client(to groups.NodeID) *http.Client {
	next := o.Network.Client(to).Transport
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		answer, err := next.RoundTrip(r)
		if err != nil || to != 3 || !strings.HasSuffix(r.URL.Path, "/clock") {
			return answer, err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		answer.Body = io.NopCloser(strings.NewReader(strings.Replace(string(text), `"protection"`, `"irrelevant"`, 1)))
		return answer, err
	})}
}

func TestOldNodePreventsBindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, func(o *Options, _ *graven.Options) { o.Shards, o.Network = 1, release020{o.Network} }, "", "", "")
		l.give(1, 1)
		l.put(l.node(1), "main", "key", "v")
		v := l.replica(l.machines[1])
		if err := setClass(t.Context(), v, "people", "1y"); err != nil {
			t.Error(err)
		}
		_, err := v.Retention().Bind(t.Context(), retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix}}, retention.Change{})
		if !errors.Is(err, graven.ErrReadOnly) || !strings.Contains(err.Error(), `["node3"] run a release`) {
			t.Errorf("the error is %v", err)
		}
		l.stop()
	})
}
