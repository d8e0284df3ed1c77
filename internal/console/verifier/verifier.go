// Package verifier holds the JavaScript verifier of proofs, for a server to hand to browsers.
//
// The folder is an npm package too; README.md describes it. It is a second implementation of
// docs/format.md and shares no code with package proof. The tests here run it in Node and want it
// to accept and refuse what package proof does. Browsers load the files as they are: nothing is built.
//
// The console and the page of an audit package use the subfolders too: check verifies packages, evidence
// the other kinds of files, timestamp tokens and certificates, and ui reads the folders and archives
// that a user chooses. No module here uses the DOM or imports from outside this folder.
package verifier

import "embed"

// Files are the ES modules and their licences. Pages import index.js, which finds the others by
// relative paths.
//
//go:embed *.js check/*.js evidence/*.js timestamp/*.js ui/*.js LICENSE third_party/noble*.js third_party/LICENSE-*
var Files embed.FS
