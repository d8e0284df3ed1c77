package location

import (
	"os"
	"strings"
	"testing"
)

func TestKinds(t *testing.T) {
	for want, texts := range map[Kind]string{
		Path: `- . a /mnt/a:b ./sftp://h/x a/user@host:b C:\data c:/data C://data D:data \\?\C:\data \\nas\share backup:old report.v2:final ` +
			`2026-03-04T05:06:07Z db@2026-03-04T05:06 db@10:30.tar ann@example.com sha256:00 12:30/x [10:30]:x`,
		Bucket:  "s3://abc S3://abc/x s3:abc s3:/abc",
		Server:  "http://h https://h:1/log/main",
		Carried: "files: files:/mnt/usb",
		foreign: "sftp://h/x gs://b file:///x git+ssh://h rest:http://h HTTPS://h https:/h sftp:h:/x b2:bucket ann@nas:x ann@nas: ann@nas:2026/x " +
			"ann@[::1]:x [::1]:/x ann@192.0.2.1:22/x 192.0.2.1:x nas:/x nas:~/x nas.example.com:x localhost:7410 ann:pw@nas:x",
	} {
		for text := range strings.FieldsSeq(texts) {
			if got, err := Parse(text, Path); got != want || (err == nil) != (want == Path) {
				t.Errorf("%s has kind %d and error %v, expected kind %d", text, got, err, want)
			}
			if IsAddress("./"+text) || Warnings("./"+text) != nil {
				t.Errorf("./%s is not taken as a plain path", text)
			}
		}
	}
}

func TestRefusalHidesSecrets(t *testing.T) {
	for _, text := range []string{"sftp://ann:secret@h/x", "ann:secret@h:x", "rest:https://ann:a/secret@h", "https://h/x?sig=secret"} {
		if _, err := Parse(text, Path); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestExistingFolders(t *testing.T) {
	if os.PathSeparator != '/' {
		return // such names cannot exist there
	}
	t.Chdir(t.TempDir())
	for text, refused := range map[string]bool{"ann@nas:x": false, "sftp://h/x": true} {
		if err := os.MkdirAll(text, 0o700); err != nil {
			t.Fatal(err)
		}
		if IsAddress(text) != refused || (Warnings(text) == nil) != refused {
			t.Errorf("%s: address %v, warnings %q", text, IsAddress(text), Warnings(text))
		}
	}
}
