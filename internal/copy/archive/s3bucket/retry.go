package s3bucket

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// retries extends the SDK's rules, which cover broken connections, server errors, RequestTimeout, and an error in the body
// of an answer with status 200. An outage is reported soon, but a bucket that is only busy gets more time.
type retries struct {
	attempts, whileFailing, whileBusy int
	renewing                          *renewing // nil if the credentials are fixed
}

// longestPause caps the SDK's backoff. Pauses below the cap are random and may be zero, so a low cap guarantees that the
// attempts outlast a short outage.
const longestPause = 2 * time.Second

func newRetryer(maxAttempts string, credentials aws.CredentialsProvider) (aws.Retryer, error) {
	r := retries{attempts: retry.DefaultMaxAttempts, whileFailing: 5, whileBusy: 10}
	if maxAttempts != "" {
		n, err := strconv.Atoi(maxAttempts)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("AWS_MAX_ATTEMPTS is %q, expected a number from 1", maxAttempts)
		}
		r.attempts, r.whileFailing, r.whileBusy = n, n, n
	}
	r.renewing, _ = credentials.(*renewing)
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.Backoff, o.RateLimiter = r.whileBusy, r, ratelimit.None
		o.Retryables = append([]retry.IsErrorRetryable{r}, o.Retryables...)
	}), nil
}

// IsErrorRetryable is called once for each failed attempt, also for the last one.
func (r retries) IsErrorRetryable(err error) aws.Ternary {
	switch status, code, _ := answer(err); {
	case code == "PreconditionFailed", code == conditionalConflict && methodOf(err) == http.MethodPost: // the parts cannot be completed any more
		return aws.FalseTernary
	case r.renewing != nil && stale(err):
		r.renewing.cache.Invalidate()
		return aws.TrueTernary
	case conflicted(err), throttled(err), status == http.StatusRequestTimeout:
		return aws.TrueTernary
	}
	return aws.UnknownTernary
}

// BackoffDelay returns the pause after a failed attempt, or err to give up.
func (r retries) BackoffDelay(attempt int, err error) (time.Duration, error) {
	limit := r.attempts
	switch status, _, _ := answer(err); {
	case throttled(err), conflicted(err):
		limit = r.whileBusy
	case status >= http.StatusInternalServerError:
		limit = r.whileFailing
	}
	if attempt >= limit {
		return 0, err
	}
	return retry.NewExponentialJitterBackoff(longestPause).BackoffDelay(attempt, err)
}

const conditionalConflict = "ConditionalRequestConflict"

func conflicted(err error) bool {
	_, code, _ := answer(err)
	return code == conditionalConflict || code == "OperationAborted"
}

// throttled reports whether the server asks for fewer requests. An answer to HEAD has no error code.
func throttled(err error) bool {
	status, code, _ := answer(err)
	_, known := retry.DefaultThrottleErrorCodes[code]
	return known || code == "KMS.ThrottlingException" || status == http.StatusTooManyRequests ||
		status == http.StatusServiceUnavailable && methodOf(err) == http.MethodHead
}

// stale reports whether newer credentials may help.
func stale(err error) bool {
	status, code, _ := answer(err)
	return code == "ExpiredToken" || code == "TokenRefreshRequired" || code == "InvalidToken" || code == "InvalidAccessKeyId" ||
		status == http.StatusBadRequest && methodOf(err) == http.MethodHead
}

// methodOf returns the method of a failed request that was answered.
func methodOf(err error) string {
	if e, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && e.Response != nil && e.Response.Response != nil && e.Response.Request != nil {
		return e.Response.Request.Method
	}
	return ""
}
