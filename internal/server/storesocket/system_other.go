//go:build !(linux || darwin || freebsd)

package storesocket

import (
	"errors"
	"net"
	"os"
)

func newAddress() string                { return "" }
func isAddress(string) bool             { return false }
func folderAt(string) (folder, error)   { return folder{}, errors.ErrUnsupported }
func openNote(string) (*os.File, error) { return nil, errors.ErrUnsupported }
func writeNote(string, note) error      { return errors.ErrUnsupported }
func peerOf(*net.UnixConn) (int, error) { return 0, errors.ErrUnsupported }
