package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"graven/internal/server/s3/sigv4"
)

// The credentials of every S3 peer. For Graven they are the server's own key.
const s3AccessKey, s3Secret = "admin", "a-dummy-secret-for-the-benchmark"

// s3Peer is an S3 server in a process of its own, with one bucket that has versioning and Object Lock.
type s3Peer struct {
	processes
	bucket string // its URL
	client *http.Client
}

// An s3Program prepares a folder, and returns the command that serves it at a loopback address.
type s3Program func(ctx context.Context, dir, address string) (*exec.Cmd, error)

func openS3(program s3Program) func(context.Context, string) (*s3Peer, error) {
	return func(ctx context.Context, dir string) (*s3Peer, error) {
		addresses, err := freeAddresses(1)
		if err := errors.Join(err, os.MkdirAll(filepath.Join(dir, "data"), 0o755)); err != nil {
			return nil, err
		}
		cmd, err := program(ctx, dir, addresses[0])
		if err != nil {
			return nil, err
		}
		// The server gets none of the user's settings.
		cmd.Env = append(cmd.Env, "HOME="+dir, "AWS_EC2_METADATA_DISABLED=true")
		server, err := startProcess(cmd)
		if err != nil {
			return nil, err
		}
		p := &s3Peer{
			processes: processes{server}, bucket: "http://" + addresses[0] + "/bench",
			client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: s3Clients, WriteBufferSize: 16 << 10, DisableCompression: true}},
		}
		if err := p.await(ctx, http.MethodPut, "X-Amz-Bucket-Object-Lock-Enabled", "true"); err != nil {
			return nil, errors.Join(err, p.Close())
		}
		return p, nil
	}
}

// restart stops the server and starts it again. The system's page cache keeps its files.
func (p *s3Peer) restart(ctx context.Context) error {
	before := p.processes[0].cmd
	if err := p.processes.Close(); err != nil {
		return err
	}
	cmd := exec.Command(before.Path, before.Args[1:]...)
	cmd.Env, p.processes = before.Env, nil
	server, err := startProcess(cmd)
	if err != nil {
		return err
	}
	p.processes = processes{server}
	return p.await(ctx, http.MethodHead)
}

// await sends a request for the bucket until the server has started.
func (p *s3Peer) await(ctx context.Context, method string, header ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		_, err := p.call(ctx, method, "", nil, io.Discard, header...)
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// call sends a request for a target in the bucket, and copies the reply's body to out. The payload
// is not signed, so the client takes little of the processor. header has pairs of names and values.
func (p *s3Peer) call(ctx context.Context, method, target string, body []byte, out io.Writer, header ...string) (http.Header, error) {
	r, err := http.NewRequestWithContext(ctx, method, p.bucket+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	sigv4.Sign(r, s3AccessKey, s3Secret, time.Now())
	reply, err := p.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK && reply.StatusCode != http.StatusPartialContent {
		text, _ := io.ReadAll(io.LimitReader(reply.Body, 1000))
		return nil, fmt.Errorf("%s %s: %s: %s", method, r.URL, reply.Status, text)
	}
	_, err = io.Copy(out, reply.Body)
	return reply.Header, err
}

// gravenS3 is graven serve, built from this tree, with its default settings.
func gravenS3(ctx context.Context, dir, address string) (*exec.Cmd, error) {
	graven, err := buildGraven(ctx, dir)
	if err != nil {
		return nil, err
	}
	token, store := filepath.Join(dir, "token"), filepath.Join(dir, "data")
	err = errors.Join(os.WriteFile(token, []byte(s3Secret), 0o600), command(ctx, graven, "--store", store, "init"))
	return exec.Command(graven, "--store", store, "serve", "--listen", "127.0.0.1:0", "--s3-listen", address, "--token-file", token), err
}

// minio is the program that GRAVEN_MINIO names, or the one on PATH or from .ci/install-bench, on one drive. Its console and
// its check for updates are off.
func minio(_ context.Context, dir, address string) (*exec.Cmd, error) {
	path, err := exec.LookPath(cmp.Or(os.Getenv("GRAVEN_MINIO"), "minio"))
	if err != nil && os.Getenv("GRAVEN_MINIO") == "" {
		path, err = exec.LookPath("../tools/.bench/bin/minio")
	}
	if err != nil {
		return nil, fmt.Errorf("run .ci/install-bench, or put conda-forge's minio-server on PATH or name it in GRAVEN_MINIO: %w", err)
	}
	cmd := exec.Command(path, "server", "--quiet", "--address", address, filepath.Join(dir, "data"))
	cmd.Env = []string{
		"MINIO_ROOT_USER=" + s3AccessKey, "MINIO_ROOT_PASSWORD=" + s3Secret,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
	}
	return cmd, nil
}

// versitygw is the program that GRAVEN_VERSITYGW names, or the one that the interop module builds.
func versitygw(ctx context.Context, dir, address string) (*exec.Cmd, error) {
	path := os.Getenv("GRAVEN_VERSITYGW")
	if path == "" {
		const main = "github.com/versity/versitygw/cmd/versitygw"
		var err error
		if path, err = buildProgram(ctx, dir, "../internal/tests/interop", main, "-modfile=versitygw.mod"); err != nil {
			return nil, err
		}
	}
	versions := filepath.Join(dir, "versions")
	return exec.Command(path, "--port", address, "--quiet", "--keep-alive", "--access", s3AccessKey, "--secret", s3Secret,
		"posix", "--versioning-dir", versions, filepath.Join(dir, "data")), os.Mkdir(versions, 0o755)
}
