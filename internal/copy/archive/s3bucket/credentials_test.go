package s3bucket

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

// account is a home folder, and one mock of S3, STS and a container's credentials. The SDK reads the variables of the
// process, so tests with an account are not parallel.
type account struct {
	*testing.T
	home, url string
	issued    atomic.Int32
	encrypted atomic.Value // "METHOD KEY" of the last request to S3
	asked     atomic.Value // the path of the last request to STS
	expired   atomic.Value // the access key that S3 rejects
	signed    atomic.Value // "KEY REGION PATH" of the last request to S3
}

func newAccount(t *testing.T, variables string) *account {
	a := &account{T: t, home: t.TempDir()}
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	a.url = server.URL
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "GRAVEN_") {
			a.unset(name)
		}
	}
	const always = "HOME=~ AWS_EC2_METADATA_DISABLED=true AWS_EC2_METADATA_SERVICE_ENDPOINT=@/metadata AWS_ENDPOINT_URL=@ AWS_ENDPOINT_URL_STS=@ "
	for entry := range strings.FieldsSeq(always + variables) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, a.expand(value))
	}
	a.write("token", "the token")
	a.write("printed", `{"Version":1,"AccessKeyId":"process","SecretAccessKey":"dummy"}`)
	a.write("garbled", `{"Version":1,"SecretAccessKey":"dummy"`)
	a.write(".aws/credentials", "[base]\naws_access_key_id=base\naws_secret_access_key=dummy\n")
	a.write(".aws/config", `
[profile base]
region=eu-west-1
endpoint_url=@/other
[profile role]
role_arn=arn:aws:iam::123456789012:role/archive
source_profile=base
[profile private]
role_arn=arn:aws:iam::123456789012:role/archive
source_profile=base
endpoint_url=@/private
[profile split]
role_arn=arn:aws:iam::123456789012:role/archive
source_profile=base
endpoint_url=@/private
services=split
[services split]
sts =
  endpoint_url=@/split
[profile fips]
credential_process=cat ~/printed
use_fips_endpoint=true
[profile brief]
role_arn=arn:aws:iam::123456789012:role/brief
source_profile=base
[profile forbidden]
role_arn=arn:aws:iam::123456789012:role/forbidden
source_profile=base
[profile instance]
role_arn=arn:aws:iam::123456789012:role/archive
credential_source=Ec2InstanceMetadata
[profile process]
credential_process=cat ~/printed
[profile garbled]
credential_process=cat ~/garbled
[profile broken]
source_profile=nowhere
`)
	return a
}

// unset removes a variable, because the SDK treats an empty one as set.
func (a *account) unset(name string) {
	a.Setenv(name, "")
	if err := os.Unsetenv(name); err != nil {
		a.Fatal(err)
	}
}

func (a *account) expand(text string) string {
	return strings.NewReplacer("~", a.home, "@", a.url).Replace(text)
}

func (a *account) write(name, text string) {
	name = filepath.Join(a.home, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(a.expand(text)), 0o600)); err != nil {
		a.Fatal(err)
	}
}

func (a *account) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	scope, role := strings.Split(credential+"//", "/"), r.FormValue("RoleArn")
	switch {
	case strings.HasPrefix(r.URL.Path, "/metadata"):
		a.Error("the metadata service was asked")
	case r.URL.Path == "/container":
		fmt.Fprint(w, `{"AccessKeyId":"container","SecretAccessKey":"dummy"}`)
	case role == "" && scope[0] == a.expired.Load():
		answerError(w, 400, "ExpiredToken")
	case role == "":
		a.encrypted.Store(r.Header.Get("X-Amz-Server-Side-Encryption") + " " + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"))
		a.signed.Store(scope[0] + " " + scope[2] + " " + r.URL.Path)
	case strings.HasSuffix(role, "forbidden"), scope[0] != "base" && r.FormValue("WebIdentityToken") != "the token":
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
	default:
		a.asked.Store(r.URL.Path)
		life := time.Hour
		if strings.HasSuffix(role, "brief") {
			life = renewBefore / 2
		}
		fmt.Fprintf(w, "<%sResponse><%[1]sResult><Credentials><AccessKeyId>role%d</AccessKeyId><SecretAccessKey>dummy</SecretAccessKey>"+
			"<SessionToken>dummy</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>",
			r.FormValue("Action"), a.issued.Add(1), time.Now().Add(life).UTC().Format(time.RFC3339))
	}
}

func (a *account) client(from func(func(string) string) (*Client, error)) *Client {
	a.Helper()
	c, err := from(os.Getenv)
	if err != nil {
		a.Fatal(err)
	}
	a.confine(c)
	skipPauses(c)
	return c
}

func (a *account) expect(c *Client, want string) {
	a.Helper()
	if err := putText(a.T, c, "abc"); err != nil || !strings.HasPrefix(fmt.Sprint(a.signed.Load()), want) {
		a.Errorf("signed by %v, expected %s: %v", a.signed.Load(), want, err)
	}
}

const keyVariables = "AWS_ACCESS_KEY_ID=fixed AWS_SECRET_ACCESS_KEY=dummy "

func TestCredentialSources(t *testing.T) {
	for _, c := range [][2]string{
		{keyVariables + "AWS_PROFILE=base", "fixed us-east-1 /abc"},
		{keyVariables + "AWS_PROFILE=broken AWS_RETRY_MODE=unknown", "fixed us-east-1 /abc"},
		{"AWS_PROFILE=base", "base eu-west-1 /abc"},
		{"AWS_PROFILE=base AWS_REGION=eu-north-1", "base eu-north-1"},
		{"AWS_PROFILE=process", "process"},
		{"AWS_PROFILE=role", "role1"},
		{"AWS_WEB_IDENTITY_TOKEN_FILE=~/token AWS_ROLE_ARN=arn:aws:iam::123456789012:role/archive", "role1"},
		{"AWS_CONTAINER_CREDENTIALS_FULL_URI=@/container", "container"},
	} {
		a := newAccount(t, c[0])
		client := a.client(FromEnv)
		a.expect(client, c[1])
		a.expect(client, c[1]) // from the cache
	}
}

func TestKeyBackupProfile(t *testing.T) {
	a := newAccount(t, keyVariables+"AWS_REGION=eu-north-1")
	a.expect(a.client(FromEnvForKeys), "fixed eu-north-1 /abc")
	t.Setenv("GRAVEN_KEY_BACKUP_PROFILE", "base")
	a.expect(a.client(FromEnvForKeys), "base eu-west-1 /other/abc")
	a.expect(a.client(FromEnv), "fixed eu-north-1 /abc")
}

func TestKeyBackupEncryption(t *testing.T) {
	for _, c := range [][2]string{
		{"", "aws:kms archive"},
		{"GRAVEN_KEY_BACKUP_KMS_KEY=keys", "aws:kms keys"},
		{"GRAVEN_KEY_BACKUP_KMS_KEY=none", " "},
		{"GRAVEN_KEY_BACKUP_PROFILE=base", " "},
		{"GRAVEN_KEY_BACKUP_PROFILE=base GRAVEN_KEY_BACKUP_KMS_KEY=keys", "aws:kms keys"},
	} {
		a := newAccount(t, keyVariables+"GRAVEN_S3_KMS_KEY=archive "+c[0])
		_, err := a.client(FromEnvForKeys).Files("abc").Replace(t.Context(), "key", []byte("x"), "")
		if err != nil || a.encrypted.Load() != c[1] {
			t.Errorf("%s: %q, %v", c[0], a.encrypted.Load(), err)
		}
	}
}

func TestCredentialsAreRenewed(t *testing.T) {
	a := newAccount(t, "AWS_PROFILE=role")
	c := a.client(FromEnv)
	a.expired.Store("role1")
	a.expect(c, "role2")
	a.expired.Store("role2")
	if _, err := c.Bucket("abc").Lock(t.Context(), archive.Object{Key: "key"}); err != nil {
		t.Errorf("an answer without a body: %v", err)
	}

	t.Setenv("AWS_PROFILE", "brief")
	c = a.client(FromEnv)
	a.expect(c, "role4")
	a.expect(c, "role5")

	t.Setenv("AWS_PROFILE", "base")
	c = a.client(FromEnv)
	a.expect(c, "base")
	a.write(".aws/credentials", "")
	if err := putText(t, c, "abc"); !errors.Is(err, archive.ErrUnavailable) {
		t.Errorf("while the file is empty: %v", err)
	}
	a.write(".aws/credentials", "[base]\r\naws_access_key_id = rewritten\r\naws_secret_access_key = dummy\r\n")
	a.expect(c, "rewritten")
}

func TestCredentialErrors(t *testing.T) {
	for profile, want := range map[string]error{"forbidden": base.ErrDenied, "garbled": archive.ErrUnavailable} {
		_, err := newAccount(t, "AWS_PROFILE="+profile).client(FromEnv).Bucket("abc").Locking(t.Context())
		if !errors.Is(err, want) || !strings.Contains(err.Error(), "cannot get credentials") || strings.Contains(err.Error(), "dummy") {
			t.Errorf("%s: %v", profile, err)
		}
	}
	for variables, want := range map[string]string{
		"": instanceRoleVariable, "AWS_PROFILE=instance": instanceRoleVariable, instanceRoleVariable + "=maybe": "true or false",
		"AWS_PROFILE=missing": "missing", "AWS_PROFILE=broken": "broken",
	} {
		newAccount(t, variables)
		if _, err := FromEnv(os.Getenv); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", variables, err)
		}
	}
}

// TestInstanceMetadataIsOptIn only looks at the options that the SDK would get.
func TestInstanceMetadataIsOptIn(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]imds.ClientEnableState{"": imds.ClientDisabled, "false": imds.ClientDisabled, "true": imds.ClientDefaultEnableState} {
		r, err := newRenewing(settings("", instanceRoleVariable, value), "")
		var o config.LoadOptions
		if err != nil || r.options(&o) != nil || o.EC2IMDSClientEnableState != want || o.DefaultsModeOptions.Mode != aws.DefaultsModeLegacy {
			t.Errorf("%q: state %v, mode %q, %v", value, o.EC2IMDSClientEnableState, o.DefaultsModeOptions.Mode, err)
		}
	}
}
