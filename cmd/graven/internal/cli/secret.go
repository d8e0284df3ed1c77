package cli

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/util/platform"
	"graven/internal/util/private"
)

// maxSecretFile has space for an ID token of 32 KiB in UTF-16, as PowerShell saves it.
const maxSecretFile = 65 << 10

// ReadSecret reads a small text file that nobody else can read, without its final newline.
func ReadSecret(flag, name string) (string, error) {
	f, err := OpenSecret(flag, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := readNamedText(flag+" "+name, f, maxSecretFile)
	return strings.TrimRight(string(text), "\r\n"), err
}

// OpenSecret opens a file that nobody else can read.
func OpenSecret(flag, name string) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	others := private.Exposed(name, info)
	if uid, _, ok := platform.Owner(info); ok && uid == 0 {
		others &^= 0o040 // so systemd and Kubernetes hand a secret of root's to one service
	}
	if others != 0 {
		return nil, &UsageError{errreason.ExposedFile.Errorf("%s %s can be read or written by others (%v); fix this with chmod 600", flag, name, info.Mode().Perm())}
	}
	return os.Open(name)
}

func (a *App) explainExposed(err error) {
	if errors.Is(err, errreason.ExposedFile) {
		a.ExplainChmod()
	}
}

// ExplainChmod corrects the advice to use chmod on Windows, and in a pod, where the kubelet sets the permissions.
func (a *App) ExplainChmod() {
	switch {
	case runtime.GOOS == "windows":
		a.Talk("%s", `Windows has no chmod. In PowerShell, run: icacls FILE /reset; icacls FILE /inheritance:r /grant:r "${env:USERNAME}:F"`)
	case os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		a.Talk("In Kubernetes, set %s to the pod's fsGroup, and mount Secrets with defaultMode 0400. See \"graven manual kubernetes\".", private.Variable)
	}
}
