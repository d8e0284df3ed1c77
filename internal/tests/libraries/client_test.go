package libraries

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven"
	"graven/client"
	"graven/record"
)

// hiding refuses every commit as if a key were absent.
type hiding struct{}

func (hiding) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "/Commit") {
		return http.DefaultTransport.RoundTrip(r)
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusNotFound)
	_, _ = w.WriteString(`{"code":"not_found","message":"the key is absent"}`)
	return w.Result(), nil
}

func TestAFalseClaimOfAbsenceIsNotErrNotFound(t *testing.T) {
	embedded, remote := openThrough(t, &http.Client{Transport: hiding{}})
	must(embedded.Commit(t.Context(), put("a", "1")))
	_, err := remote.Commit(t.Context(), new(graven.Tx).Delete([]byte("a"), graven.DeleteOptions{}))
	if err == nil || errors.Is(err, graven.ErrNotFound) || !strings.Contains(err.Error(), "the key is absent") {
		t.Errorf("the false refusal gives %v", err)
	}
}

// losing delivers commits, and loses their answers while cancel is set.
type losing struct{ cancel func() }

func (l *losing) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && l.cancel != nil && strings.HasSuffix(r.URL.Path, "/Commit") {
		l.cancel()
		return nil, errors.Join(io.ErrUnexpectedEOF, answer.Body.Close())
	}
	return answer, err
}

func TestATransactionIsARetryOnlyWhileItsOutcomeIsUnknown(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	line := &losing{cancel}
	embedded, remote := openThrough(t, &http.Client{Transport: line})
	on := put("switch", "on")
	if _, err := remote.Commit(ctx, on); !errors.Is(err, graven.ErrUnknown) {
		t.Fatalf("a lost answer gives %v", err)
	}
	line.cancel = nil
	if r := must(remote.Commit(t.Context(), on)); !r.Replayed {
		t.Error("the retry has written again")
	}
	for i, db := range []library{remote, remote, embedded} {
		must(db.Commit(t.Context(), put("switch", "off")))
		must(db.Commit(t.Context(), on))
		if found := must(db.Get(t.Context(), []byte("switch"), record.Moment{})); string(found.Content) != "on" || found.N != uint64(3+2*i) {
			t.Errorf("round %d ends with version %d, %s", i, found.N, found.Content)
		}
	}
}

func TestAnHonestServerIsNotAccused(t *testing.T) {
	_, remote := open(t)
	ctx, c, key := t.Context(), remote.Ledger.(*client.Client), []byte("a")
	must(c.Commit(ctx, put("a", "1")))
	size := must(c.Commit(ctx, new(graven.Tx).Delete(key, graven.DeleteOptions{}))).Size
	must(c.Record(ctx, size-1))
	if _, err := c.Record(ctx, size); err == nil || errors.Is(err, client.ErrLie) {
		t.Errorf("the record after the last gives %v", err)
	}
	versions := must(c.History(ctx, key, record.Moment{}))
	if _, err := io.ReadAll(c.Value(ctx, key, versions[0])); !errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrLie) {
		t.Errorf("the value of a delete gives %v", err)
	}
	if value := must(io.ReadAll(c.Value(ctx, key, versions[1]))); string(value) != "1" {
		t.Errorf("the deleted value is %q", value)
	}
	if _, err := c.Stage(ctx, strings.NewReader(""), -1); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("an unknown size gives %v", err)
	}
}
