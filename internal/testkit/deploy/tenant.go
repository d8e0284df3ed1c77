//go:build unix

package deploy

import (
	"errors"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
)

// TenantName is the name under which a [Tenant] is served.
const TenantName = "acme"

func (d *Deployment) startTenant() error {
	store := d.path("tenants", TenantName)
	if err := errors.Join(os.MkdirAll(filepath.Dir(store), 0o711), os.Rename(d.opts.Store, store)); err != nil {
		return err
	}
	d.afterStop = append(d.afterStop, func() error {
		_ = exec.Command("chattr", "-R", "-f", "-i", store).Run() // only root on some file systems makes files immutable
		return os.Rename(store, d.opts.Store)
	})
	cert, key, err := d.certificateForGateway()
	if err != nil {
		return err
	}
	// Witnesses of the tests listen on ports that the system chooses.
	p, err := d.serve(d.opts.Listen, append(tlsFlags(cert, key), "--tenants", filepath.Dir(store), "--allow-connect", "127.0.0.1:*", "--drain", "0s")...)
	if err != nil {
		return err
	}
	at, err := addressesOf(p)
	if err != nil {
		return err
	}
	d.publish(at, "/t/"+TenantName, TenantName+"/main")
	return await(p, d.answers(d.URL+"/readyz"))
}

// certificateForGateway returns files that the gateway can read. Under root it runs as nobody.
func (d *Deployment) certificateForGateway() (cert, key string, err error) {
	if d.opts.Cert == "" || os.Getuid() != 0 {
		return d.opts.Cert, d.opts.Key, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return "", "", err
	}
	uid, err := strconv.Atoi(nobody.Uid)
	if err != nil {
		return "", "", err
	}
	dir, err := os.MkdirTemp("", "graven-gateway")
	if err != nil {
		return "", "", err
	}
	d.afterStop = append(d.afterStop, func() error { return os.RemoveAll(dir) })
	give := func(from, to string) error {
		text, err := os.ReadFile(from)
		return errors.Join(err, os.WriteFile(to, text, 0o600), os.Chown(to, uid, -1))
	}
	cert, key = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	return cert, key, errors.Join(give(d.opts.Cert, cert), give(d.opts.Key, key), os.Chmod(dir, 0o711))
}
