package s3bucket

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"golang.org/x/sync/semaphore"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

func answerError(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	if code != "" {
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
}

// answerUpload accepts any step of an upload.
func answerUpload(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", "part"+r.URL.Query().Get("partNumber"))
	if r.Method == http.MethodPost {
		_, _ = io.WriteString(w, "<Result><UploadId>u</UploadId><ETag>whole</ETag></Result>")
	}
}

func putText(t *testing.T, c *Client, text string) error {
	b := c.Bucket("abc").(*bucket)
	b.partSize = 4
	_, err := b.Put(t.Context(), "key", strings.NewReader(text), archive.PutOptions{Size: int64(len(text)), IfNew: true})
	return err
}

func TestRetries(t *testing.T) {
	t.Parallel()
	const whole, parts = "abc", "in parts"
	for _, c := range []struct {
		text               string
		status             int
		code               string
		failures, requests int32 // of the request that ends the upload
		want               error
	}{
		{whole, 409, conditionalConflict, 3, 4, nil},
		{whole, 409, "OperationAborted", 1, 2, nil},
		{whole, 503, "SlowDown", 1, 2, nil},
		{whole, 400, "RequestTimeout", 1, 2, nil},
		{whole, 500, "InternalError", 9, 5, archive.ErrUnavailable},
		{whole, 400, "ExpiredToken", 9, 1, base.ErrDenied},
		{whole, 400, "InvalidStorageClass", 9, 1, base.ErrInvalid},
		{parts, 200, "InternalError", 1, 2, nil},
		{parts, 409, "OperationAborted", 1, 2, nil},
		{parts, 200, "PreconditionFailed", 1, 1, archive.ErrExists},
		{parts, 409, conditionalConflict, 1, 1, archive.ErrUploadAgain},
		{parts, 200, "", 1, 1, archive.ErrUploadAgain},
	} {
		t.Run(fmt.Sprint(c.text, c.status, c.code), func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			client := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); c.text == whole && string(body) != whole {
					t.Errorf("the body is %q", body)
				}
				if r.Header.Get("If-None-Match") == "*" && requests.Add(1) <= c.failures {
					answerError(w, c.status, c.code)
				} else {
					answerUpload(w, r)
				}
			}, "AWS_MAX_ATTEMPTS", "")
			skipPauses(client)
			err := putText(t, client, c.text)
			if !errors.Is(err, c.want) || requests.Load() != c.requests {
				t.Errorf("%v after %d requests", err, requests.Load())
			}
		})
	}
}

// simulatedPauses adds pauses up instead of waiting.
type simulatedPauses struct {
	aws.Retryer
	total atomic.Int64
}

func (s *simulatedPauses) RetryDelay(attempt int, cause error) (time.Duration, error) {
	pause, err := s.Retryer.RetryDelay(attempt, cause)
	s.total.Add(int64(pause))
	return 0, err
}

func skipPauses(c *Client) *simulatedPauses {
	o := c.api.Options()
	pauses := &simulatedPauses{Retryer: o.Retryer}
	o.Retryer = pauses
	c.api = s3.New(o)
	return pauses
}

func TestAReadOutlastsAShortOutage(t *testing.T) {
	t.Parallel()
	const hangUp = 0
	for status, outage := range map[int]time.Duration{503: 6 * time.Second, 502: 6 * time.Second, 429: 16 * time.Second, hangUp: 2 * time.Second} {
		var pauses atomic.Pointer[simulatedPauses]
		c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			switch {
			case time.Duration(pauses.Load().total.Load()) >= outage:
				_, _ = io.WriteString(w, "x")
			case status == hangUp:
				panic(http.ErrAbortHandler)
			default:
				w.WriteHeader(status)
			}
		}, "AWS_MAX_ATTEMPTS", "")
		pauses.Store(skipPauses(c))
		if err := c.ReadAt(t.Context(), "s3://abc/key", make([]byte, 1), 0); err != nil {
			t.Errorf("status %d for %v: %v", status, outage, err)
		}
	}
}

func TestSlowDownBacksOff(t *testing.T) {
	t.Parallel()
	r, _ := newRetryer("", nil)
	var total time.Duration
	for attempt := 1; attempt < r.MaxAttempts(); attempt++ {
		pause, err := r.RetryDelay(attempt, &smithy.GenericAPIError{Code: "SlowDown"})
		if total += pause; err != nil {
			t.Fatal(err)
		}
	}
	if total < 11*time.Second || total > 24*time.Second {
		t.Errorf("the pauses add up to %v", total)
	}
}

func TestParallelParts(t *testing.T) {
	t.Parallel()
	const text, atOnce = "0123456789abcdefghijkl", 3
	var (
		arrived, open atomic.Int32
		parts         sync.Map
	)
	together := make(chan struct{})
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch query := r.URL.Query(); {
		case query.Has("partNumber"):
			if open.Add(1) > atOnce {
				t.Error("more parts are sent than the memory allows")
			}
			if arrived.Add(1) == atOnce {
				close(together)
			}
			<-together
			parts.Store(query.Get("partNumber"), string(body))
			open.Add(-1)
		case query.Has("uploadId"):
			joined := ""
			for _, tag := range strings.Split(string(body), "<ETag>part")[1:] {
				part, _ := parts.Load(tag[:1])
				joined += fmt.Sprint(part)
			}
			if joined != text {
				t.Errorf("the object is %q", joined)
			}
		case r.Header.Get("X-Amz-Storage-Class") != "GLACIER_IR", r.Header.Get("X-Amz-Server-Side-Encryption") != "aws:kms",
			r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "alias/ledger":
			t.Errorf("%s has the headers %v", r.Method, r.Header)
		}
		answerUpload(w, r)
	}, classVariable, "glacier_ir", "GRAVEN_S3_KMS_KEY", "alias/ledger")
	c.spare = semaphore.NewWeighted(4 * (atOnce - 1))
	if err := errors.Join(putText(t, c, text), putText(t, c, "abc")); err != nil || !c.spare.TryAcquire(4*(atOnce-1)) {
		t.Errorf("the uploads failed, or kept their memory: %v", err)
	}
}

func TestAFailedPartEndsTheUpload(t *testing.T) {
	t.Parallel()
	var aborted atomic.Bool
	err := putText(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		aborted.CompareAndSwap(false, r.Method == http.MethodDelete)
		if r.URL.Query().Get("partNumber") == "2" {
			answerError(w, 403, "AccessDenied")
		}
		answerUpload(w, r)
	}), "0123456789")
	if !errors.Is(err, base.ErrDenied) || !aborted.Load() {
		t.Errorf("%v; aborted: %v", err, aborted.Load())
	}
}

func TestNoVersionListings(t *testing.T) {
	t.Parallel()
	for status, body := range map[int]string{
		501: "<Error><Code>NotImplemented</Code></Error>", 405: "",
		200: "<ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>",
	} {
		_, err := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}).Bucket("abc").Folders(t.Context(), "")
		if !errors.Is(err, base.ErrUnsupported) || !strings.Contains(err.Error(), "does not list versions") {
			t.Errorf("status %d: %v", status, err)
		}
	}
}
