package upgrade_test

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"graven/internal/testkit/proctest"
)

// tool runs one command of a script.
func (s shell) tool(args []string) result {
	switch args[0] {
	case "rm": // PATH
		must(s.t, os.RemoveAll(s.path(args[1])))
	case "damage": // FOLDER TEXT: changes the text in every file
		for _, name := range s.filesWith(args[1], args[2]) {
			text := strings.ReplaceAll(s.read(name), args[2], strings.ToUpper(args[2]))
			must(s.t, os.Remove(s.path(name))) // it may be read-only
			s.write(name, text)
		}
	case "many-files": // FOLDER: more blocks than an archive lists without layers
		for n := range 101 {
			s.write(fmt.Sprint(args[1], "/", n), largeValue(n))
		}
	case "copy": // FROM TO
		s.write(args[2], s.read(args[1]))
	case "move": // FROM TO
		must(s.t, os.Rename(s.path(args[1]), s.path(args[2])))
	case "repeat": // COUNT FILE: writes a value of so many bytes
		count, err := strconv.Atoi(args[1])
		must(s.t, err)
		s.write(args[2], strings.Repeat("x", count))
	case "rows-vector": // VECTORS FILE: writes the first proof of rows in a file of testdata/format/sql, and FILE.vkey
		s.writeRowsVector(args[1], args[2])
	case "outlast": // DURATION: lets a retention period end
		period, err := time.ParseDuration(args[1])
		must(s.t, err)
		time.Sleep(period)
	case "start-witness": // FILE: gets a policy that requires the witness
		s.startWitness(args[1])
	case "served": // ARGUMENT...: runs graven against a server
		return s.served(func(n *node) result { return s.at(n).graven(append(args[1:], "--vkey", "@vkey")...) })
	case "s3": // METHOD PATH BODY [HEADER:VALUE]...: signs with the key in s3.env
		return s.served(func(n *node) result { return s.s3(n, args[1], args[2], args[3], args[4:]) })
	default:
		return s.graven(args...)
	}
	return result{}
}

func (s shell) writeRowsVector(vectors, name string) {
	text, err := os.ReadFile("../../../testdata/format/sql/" + vectors)
	must(s.t, err)
	var v struct {
		VKey  string
		Files []struct{ File string }
	}
	must(s.t, json.Unmarshal(text, &v))
	s.write(name, v.Files[0].File)
	s.write(name+".vkey", v.VKey)
}

// filesWith lists the files below a folder that have a text in their path or their content.
func (s shell) filesWith(folder, text string) (names []string) {
	must(s.t, fs.WalkDir(os.DirFS(s.dir), folder, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && strings.Contains(name+s.read(name), text) {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// served calls fn with the shell's node. Without one, it serves the store meanwhile.
func (s shell) served(fn func(*node) result) result {
	if s.node != nil {
		return fn(s.node)
	}
	n := newNode(s.t, "store")
	n.start(s)
	if _, err := n.process.ReadFields("url"); err != nil {
		return result{code: -1, stderr: err.Error()}
	}
	r := fn(n)
	must(s.t, n.process.Stop())
	return r
}

func (s shell) startWitness(policyFile string) {
	logLine := "log " + strings.TrimSpace(s.read("vkey"))
	s.write("logs", logLine+"\nquorum none\n")
	var witness struct {
		URL   string
		VKeys []string
	}
	s.at(nil).start("witness", "-o", "json", "--dir", "witness", "--logs", "logs", "--name", "witness.example", "--listen", proctest.Address(s.t)).Decode(s.t, &witness)
	s.write(policyFile, fmt.Sprintf("%s\nwitness w %s %s\nquorum w\n", logLine, witness.VKeys[0], witness.URL))
}

func (s shell) s3(n *node, method, path, body string, headers []string) result {
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+n.s3+"/"+s.vault+path, strings.NewReader(body))
	must(s.t, err)
	sum, digest := md5.Sum([]byte(body)), fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	request.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	request.Header.Set("X-Amz-Content-Sha256", digest)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ":")
		request.Header.Set(name, value)
	}
	env := strings.Fields(s.read("s3.env"))
	key := aws.Credentials{AccessKeyID: lookup(env, "AWS_ACCESS_KEY_ID"), SecretAccessKey: lookup(env, "AWS_SECRET_ACCESS_KEY")}
	must(s.t, v4.NewSigner().SignHTTP(s.t.Context(), key, request, digest, "s3", "us-east-1", time.Now()))
	return send(request)
}

// send makes a request. The result's code is 0 for a success, and otherwise the status, or -1 without a response.
func send(request *http.Request) result {
	client := http.Client{Timeout: proctest.Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return result{code: -1, stderr: err.Error()}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return result{code: -1, stderr: err.Error()}
	case response.StatusCode >= http.StatusMultipleChoices:
		return result{code: response.StatusCode, stderr: string(body)}
	}
	return result{stdout: string(body)}
}
