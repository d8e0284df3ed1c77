package device

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"graven/internal/format/proof"
	"graven/internal/util/textfile"
)

// ErrReference means that a reference is malformed, or does not name exactly one usable key.
var ErrReference = errors.New("invalid key reference")

// MaxReference is the greatest size of a reference's text, in bytes.
const MaxReference = 16 << 10

const (
	title  = "graven-key-reference "
	header = title + "1"
)

// Reference says where a key is. It has either Agent, or Transit and the fields after it. Paths are absolute.
// docs/format.md specifies its file.
type Reference struct {
	VKey proof.VKey

	Agent string // the socket of an SSH agent

	Transit   string // the key's URL, https://HOST/v1/MOUNT/keys/NAME; http:// is allowed on loopback
	Version   uint64 // of the key; a rotation inside Transit does not change it
	TokenFile string // read for every request
	CAFile    string // optional: PEM certificates to trust in place of the system's
	Namespace string // optional
}

type field struct {
	name  string
	value *string
}

func (r *Reference) fields(vkey, version *string) []field {
	return []field{
		{"vkey", vkey},
		{"ssh-agent", &r.Agent},
		{"transit", &r.Transit},
		{"version", version},
		{"token-file", &r.TokenFile},
		{"ca-file", &r.CAFile},
		{"namespace", &r.Namespace},
	}
}

// Encode returns the reference's file.
func (r Reference) Encode() []byte {
	text, vkey, version := []byte(header+"\n"), r.VKey.String(), ""
	if r.Version != 0 {
		version = strconv.FormatUint(r.Version, 10)
	}
	for _, f := range r.fields(&vkey, &version) {
		if *f.value != "" {
			text = fmt.Appendf(text, "%s %s\n", f.name, *f.value)
		}
	}
	return text
}

// IsReference reports whether a file begins like a reference of any version.
func IsReference(file []byte) bool {
	text, _ := textfile.Read(bytes.NewReader(file), MaxReference)
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte(title))
}

// ParseReference reads a reference in any encoding that package textfile accepts. Errors wrap [ErrReference].
func ParseReference(file []byte) (r Reference, err error) {
	text, err := textfile.Read(bytes.NewReader(file), MaxReference)
	if err != nil {
		return r, invalid("%v", err)
	}
	first, rest, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	if strings.TrimSpace(first) != header { // not quoted: the file may be a secret
		return r, invalid("its first line is not %q, the only version that is supported", header)
	}
	var vkey, version string
	fields := r.fields(&vkey, &version)
	for line := range strings.Lines(rest) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "" {
			continue
		}
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if i < 0 || *fields[i].value != "" || value == "" {
			return r, invalid("the field %.12q is unknown, empty or repeated", name)
		}
		*fields[i].value = strings.TrimSpace(value)
	}
	if r.VKey, err = proof.ParseVKey(vkey); err != nil || r.VKey.Type() != proof.TypeEd25519 {
		return r, invalid("the field vkey must hold an Ed25519 verifier key")
	}
	if r.Transit != "" || version != "" {
		if r.Version, err = strconv.ParseUint(version, 10, 31); err != nil || r.Version == 0 {
			return r, invalid("the field version must hold the version of the Transit key, 1 or greater")
		}
	}
	return r, r.checkPlace()
}

// transitURL captures the URL of the mount, and the key's name.
var transitURL = regexp.MustCompile(`^(https?://[^/?#@]+/(?:[^?#]+/)?v1/[^?#]+)/keys/([^/?#]+)$`)

// checkPlace checks every field but the verifier key.
func (r Reference) checkPlace() error {
	for _, f := range r.fields(new(string), new(string)) {
		if v := *f.value; strings.ContainsFunc(v, unicode.IsControl) || strings.TrimSpace(v) != v {
			return invalid("%s has a control character, or begins or ends with a space", f.name)
		}
	}
	for _, path := range []string{r.Agent, r.TokenFile, r.CAFile} {
		if path != "" && !filepath.IsAbs(path) {
			return invalid("the path %q is not absolute", path)
		}
	}
	if r.Agent != "" {
		if r.Transit+r.TokenFile+r.CAFile+r.Namespace != "" || r.Version != 0 {
			return invalid("a key in an SSH agent has no Transit URL, version, token, CA or namespace")
		}
		return nil
	}
	u, err := url.Parse(r.Transit)
	if err != nil || !transitURL.MatchString(r.Transit) {
		return invalid("expected the socket of an SSH agent, or a Transit URL of the form https://HOST/v1/MOUNT/keys/NAME")
	}
	if ip, _ := netip.ParseAddr(u.Hostname()); u.Scheme == "http" && (r.CAFile != "" || !ip.IsLoopback() && u.Hostname() != "localhost") {
		return invalid("%s would send the token unencrypted; use https://", r.Transit)
	}
	if r.TokenFile == "" {
		return invalid("a Transit key requires a token file")
	}
	return nil
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrReference, fmt.Sprintf(format, args...))
}
