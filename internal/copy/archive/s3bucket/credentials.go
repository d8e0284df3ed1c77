package s3bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

const (
	instanceRoleVariable = "GRAVEN_S3_INSTANCE_ROLE"

	renewBefore = time.Minute // before credentials expire
	renewWithin = time.Minute // bounds one attempt to get them
)

// access says how to reach a bucket.
type access struct {
	region, endpoint, bundle string
	fips                     bool
	credentials              aws.CredentialsProvider
}

// accessOf reads the variables. It looks at the SDK's files only if there are no keys in the variables, or for a profile,
// whose settings then come first.
func accessOf(getenv func(string) string, profile string) (a access, err error) {
	e := endpoints{getenv: getenv, profileFirst: profile != ""}
	if a.credentials, e.profile, err = credentialsOf(getenv, profile); err != nil {
		return a, err
	}
	a.region = e.choose(cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")), e.profile.Region)
	a.bundle = e.choose(getenv("AWS_CA_BUNDLE"), e.profile.CustomCABundle)
	if a.endpoint = e.of(s3.ServiceID); a.endpoint == "" {
		a.fips, err = e.fips()
	}
	return a, err
}

func credentialsOf(getenv func(string) string, profile string) (aws.CredentialsProvider, config.SharedConfig, error) {
	var none config.SharedConfig
	keys := aws.Credentials{AccessKeyID: getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: getenv("AWS_SESSION_TOKEN")}
	if profile == "" && keys.AccessKeyID+keys.SecretAccessKey != "" {
		if !keys.HasKeys() {
			return nil, none, errors.New("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to reach the bucket; only one of them is set")
		}
		return aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return keys, nil }), none, nil
	}
	source, err := newRenewing(getenv, profile)
	if err != nil {
		return nil, none, err
	}
	loaded, err := source.load(context.Background())
	return source, profileOf(loaded), err
}

// renewing provides the credentials that the SDK finds. The SDK reads its files only once, so it is set up anew whenever
// the credentials expire or are rejected, or a file changes.
type renewing struct {
	profile                     string // empty: the SDK chooses
	configFile, credentialsFile string
	metadata                    imds.ClientEnableState
	getenv                      func(string) string
	client                      config.HTTPClient // nil: that of the SDK

	cache *aws.CredentialsCache
	stamp atomic.Value // a string that describes the files at the last request
}

func newRenewing(getenv func(string) string, profile string) (*renewing, error) {
	file := func(variable, name string) string {
		if home := getenv("HOME"); home != "" {
			return cmp.Or(getenv(variable), filepath.Join(home, ".aws", name))
		}
		return cmp.Or(getenv(variable), os.DevNull)
	}
	r := &renewing{
		profile: profile, configFile: file("AWS_CONFIG_FILE", "config"), credentialsFile: file("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
		metadata: imds.ClientDisabled, getenv: getenv,
	}
	if allowed, err := strconv.ParseBool(cmp.Or(getenv(instanceRoleVariable), "false")); err != nil {
		return nil, fmt.Errorf("%s is %q, expected true or false", instanceRoleVariable, getenv(instanceRoleVariable))
	} else if allowed {
		r.metadata = imds.ClientDefaultEnableState // AWS_EC2_METADATA_DISABLED still applies
	}
	r.cache = aws.NewCredentialsCache(aws.CredentialsProviderFunc(r.fetch), func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore })
	return r, nil
}

func (r *renewing) options(o *config.LoadOptions) error {
	o.SharedConfigProfile, o.SharedConfigFiles, o.SharedCredentialsFiles = r.profile, []string{r.configFile}, []string{r.credentialsFile}
	o.DefaultRegion, o.Logger, o.EC2IMDSClientEnableState = defaultRegion, logging.Nop{}, r.metadata
	o.HTTPClient = r.client
	o.DefaultsModeOptions.Mode = aws.DefaultsModeLegacy // "auto" would ask the metadata service
	return nil
}

// load makes no request, and runs no program.
func (r *renewing) load(ctx context.Context) (aws.Config, error) {
	needsMetadata := false // it is also the SDK's last resort
	e := &endpoints{getenv: r.getenv, profileFirst: r.profile != ""}
	loaded, err := config.LoadDefaultConfig(ctx, r.options, e.install, config.WithEC2RoleCredentialOptions(func(*ec2rolecreds.Options) { needsMetadata = true }))
	switch {
	case err != nil:
		return loaded, fmt.Errorf("the AWS settings in the variables, %s and %s: %s", r.configFile, r.credentialsFile, err.Error())
	case needsMetadata && r.metadata == imds.ClientDisabled:
		return loaded, fmt.Errorf("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to reach the bucket, or choose a profile that has credentials; "+
			"the role of an EC2 instance is used only with %s=true", instanceRoleVariable)
	}
	e.profile = profileOf(loaded)
	return loaded, nil
}

// Retrieve implements [aws.CredentialsProvider].
func (r *renewing) Retrieve(ctx context.Context) (aws.Credentials, error) {
	stamp := ""
	for _, name := range []string{r.configFile, r.credentialsFile} {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			stamp += fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
		}
	}
	if r.stamp.Swap(stamp) != stamp {
		r.cache.Invalidate()
	}
	return r.cache.Retrieve(ctx)
}

func (r *renewing) fetch(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, renewWithin)
	defer cancel()
	loaded, err := r.load(ctx)
	if err != nil { // a file may be half written
		return aws.Credentials{}, &credentialsError{kind: archive.ErrUnavailable, text: err.Error(), retry: true}
	}
	keys, err := loaded.Credentials.Retrieve(ctx)
	if err == nil {
		return keys, nil
	}
	failed := &credentialsError{kind: archive.ErrUnavailable, text: strings.TrimPrefix(err.Error(), "failed to refresh cached credentials, ")}
	if strings.Contains(failed.text, "parse failed of process output") { // the SDK quotes the output, with its secrets
		failed.text = "the output of credential_process is not the expected JSON"
	}
	if status, code, _ := answer(err); status >= http.StatusBadRequest && status <= http.StatusForbidden && !throttled(err) && code != "IDPCommunicationError" {
		failed.kind = base.ErrDenied
	}
	return keys, failed
}

// credentialsError does not wrap its cause, so that an answer of STS is not taken for one of the bucket.
type credentialsError struct {
	kind  error
	text  string
	retry bool
}

func (e *credentialsError) Error() string { return "cannot get credentials: " + e.text }

// RetryableError is called by the SDK.
func (e *credentialsError) RetryableError() bool { return e.retry }
