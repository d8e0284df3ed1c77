package client_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestOverviewAsksForNoClassSingly(t *testing.T) {
	s := serveRetention(t)
	var requests atomic.Int64
	s.tamper("/", func(*http.Request) { requests.Add(1) }, nil)
	count := func() int64 {
		requests.Store(0)
		got, err := s.c.Retention().Overview(t.Context())
		s.Must(err)
		want, err := retentionadmin.New(s.Vault).Overview(t.Context())
		s.Must(err)
		if !sameJSON(got.Classes, want.Classes) {
			t.Errorf("the classes are %+v, expected %+v", got.Classes, want.Classes)
		}
		return requests.Load()
	}
	few := count()
	for i := range 20 {
		s.Class(fmt.Sprint("c", i), "1y", retention.Governance, false)
	}
	if many := count(); many > few+1 { // one may prove that the log has grown
		t.Errorf("one class takes %d requests, and 21 take %d", few, many)
	}
}
