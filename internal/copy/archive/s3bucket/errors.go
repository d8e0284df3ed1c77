package s3bucket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

var errPlainListing = errors.New("the answer is a listing without versions")

// answer returns the status and the error code of a failed request. The status is 0 if there was no answer.
func answer(err error) (status int, code, message string) {
	if response := (*smithyhttp.ResponseError)(nil); errors.As(err, &response) && response.Response != nil && response.Response.Response != nil {
		status = response.HTTPStatusCode()
	}
	if api := smithy.APIError(nil); errors.As(err, &api) {
		code, message = api.ErrorCode(), api.ErrorMessage()
	}
	return status, code, message
}

// namesNoVersion reports whether a request for a version has failed because its id is that of another bucket.
func namesNoVersion(err error) bool {
	_, code, message := answer(err)
	return code == "InvalidArgument" && versionID.MatchString(message) // the code alone is also that of many refusals
}

var versionID = regexp.MustCompile(`(?i)version[ _-]?id`)

// isDeleteMarker reports whether a request has failed because its version is a delete marker.
func isDeleteMarker(err error) bool {
	response, is := errors.AsType[*smithyhttp.ResponseError](err)
	return is && response.Response != nil && response.Response.Response != nil && response.Response.Header.Get("X-Amz-Delete-Marker") == "true"
}

// failure translates an error of the SDK. It does not wrap the cause, because a broken pipe or an end of file on the
// network must not be taken for one of this program's own files.
func (b *bucket) failure(ctx context.Context, doing, key string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	what := fmt.Sprintf("%s s3://%s/%s", doing, b.name, key)
	status, code, message := answer(err)
	said := fmt.Sprintf("status %d, %.100s: %.300s", status, code, message)
	if e, ok := errors.AsType[*credentialsError](err); ok {
		return fmt.Errorf("%w: %s: %w", e.kind, what, e)
	}
	switch {
	case errors.Is(err, errPlainListing),
		doing == listingVersions && (status == http.StatusNotImplemented || status == http.StatusMethodNotAllowed || code == "NotImplemented"):
		return fmt.Errorf("%w: %s: this server does not list versions (ListObjectVersions), which an archive requires even without versioning; "+
			"use another object store, or back up to a folder and copy that folder with another tool", base.ErrUnsupported, what)
	case doing == listingVersions && code == "AccessDenied":
		said += "; this requires s3:ListBucketVersions"
	case code == "InvalidObjectState":
		return fmt.Errorf("%w: %s: InvalidObjectState; it is in a Glacier class or an archive tier, so request its version with aws s3api restore-object, "+
			"wait until that has finished, and try again", archive.ErrCold, what)
	case code == "InvalidStorageClass":
		return fmt.Errorf("%w: %s: %s; check %s", base.ErrInvalid, what, said, classVariable)
	case code == "ExpiredToken":
		said += "; renew the credentials, or use a profile or a role, which Graven renews itself"
	case code == "NoSuchUpload", code == conditionalConflict && methodOf(err) == http.MethodPost:
		return fmt.Errorf("%w: %s: %s", archive.ErrUploadAgain, what, said)
	case code == "NoSuchBucket":
		return fmt.Errorf("%w: the bucket %q does not exist; create it with Object Lock enabled", base.ErrNotFound, b.name)
	case status == http.StatusNotFound && (code == "NoSuchKey" || code == "NoSuchVersion" || doing == inspecting),
		doing == reading && code == "MethodNotAllowed" && isDeleteMarker(err):
		return fmt.Errorf("%s: %w", what, archive.ErrNoObject)
	case status == http.StatusPreconditionFailed, code == "PreconditionFailed":
		return fmt.Errorf("%s: %w", what, archive.ErrExists)
	case status == http.StatusRequestedRangeNotSatisfiable && code == "InvalidRange":
		return fmt.Errorf("%w: %s: the object is too short", base.ErrDamaged, what)
	case status < 300:
		if request := (*url.Error)(nil); errors.As(err, &request) {
			err = request.Err
		}
		return fmt.Errorf("%w: %s: %s", archive.ErrUnavailable, what, err.Error())
	case status < 400, code == "AuthorizationHeaderMalformed":
		return fmt.Errorf("%w: %s: %s; check AWS_REGION and AWS_ENDPOINT_URL", base.ErrInvalid, what, said)
	case status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %s: %s", base.ErrUnsupported, what, said)
	case status >= 500, status == http.StatusNotFound, status == http.StatusRequestTimeout, status == http.StatusConflict,
		code == "RequestTimeout", throttled(err):
		return fmt.Errorf("%w: %s: %s", archive.ErrUnavailable, what, said)
	}
	return fmt.Errorf("%w: %s: %s", base.ErrDenied, what, said)
}
