//go:build sel4

package qemu

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/envelope/port"
)

// ownAddresses are the engine's memory and its three windows. They are not taken from appliance.system, so that a
// further mapping there fails the test.
var ownAddresses = []int64{0x30_0000_0000, 0x3050_0000, 0x3060_0000, 0x3070_0000}

// foreignAddresses returns every other virtual or physical address in appliance.system.
func foreignAddresses(t *testing.T) []int64 {
	const loadedImage, afterSignerWindow = 0x7000_0000, 0x3060_0000 + windowBytes
	addresses := []int64{loadedImage, afterSignerWindow}
	attribute := regexp.MustCompile(` (?:vaddr|phys_addr)="(\w+)"`)
	for _, match := range attribute.FindAllStringSubmatch(readFile(t, top+"deploy/sel4/appliance.system"), -1) {
		address, err := strconv.ParseInt(match[1], 0, 64)
		must(t, err)
		if !slices.Contains(ownAddresses, address) && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	const signerMemory, keyDiskDevice = 0x10_0000_0000, 0xa00_1000
	if !slices.Contains(addresses, signerMemory) || !slices.Contains(addresses, keyDiskDevice) {
		t.Fatalf("the addresses %#x lack the signer's memory or its disk", addresses)
	}
	return addresses
}

func checkMemory(t *testing.T, m *machine) {
	t.Run("its own", func(t *testing.T) {
		r := m.takeOver(t)
		for _, start := range ownAddresses {
			address := start + 1024 // orders pass through the start of a window
			r.do(order{action: actionStore, a: address, b: ^address})
			if got := r.do(order{action: actionLoad, a: address}); got != ^address {
				t.Errorf("%#x holds %d, expected %d", address, got, ^address)
			}
		}
	})
	for _, address := range foreignAddresses(t) {
		for name, action := range map[string]uint32{"load": actionLoad, "store": actionStore} {
			t.Run(fmt.Sprintf("%s %#x", name, address), func(t *testing.T) {
				r := m.takeOver(t)
				r.give(order{action: action, a: address}, nil)
				r.checkEnded(t, fmt.Sprintf("a memory fault at %#x", address))
			})
		}
	}
}

// The engine has no capability for a driver. seL4 answers a call to an empty slot with an error, not with a fault.
func checkDrivers(t *testing.T, m *machine) {
	for name, driver := range map[string]uint32{"store disk": storeDisk, "key disk": keyDisk, "serial": serial} {
		t.Run(name, func(t *testing.T) {
			r := m.takeOver(t)
			r.give(order{action: actionRawCall, target: driver, label: diskSize, b: callWords}, nil)
			r.checkEnded(t, "the kernel refused a call")
		})
	}
}

// checkCalls runs in the first boot, while the signer still offers the vault's first files to the storage domain.
func checkCalls(t *testing.T, m *machine) {
	const hello = portLabel + uint32(port.OpHello)
	r := m.takeOver(t)
	for name, o := range map[string]order{
		"founding by the signer":       {target: signer, label: serviceFound, outLen: 1024, b: callWords},
		"founding by the storage":      {target: storage, label: serviceFound, outLen: 1024, b: callWords},
		"the signer's files":           {target: signer, label: hello, a: port.Version, b: callWords},
		"a sector from the signer":     {target: signer, label: diskRead, outLen: 512, b: callWords},
		"a sector from the storage":    {target: storage, label: diskRead, outLen: 512, b: callWords},
		"a reset of the channel":       {target: supervisor, label: streamDiscard, b: callWords},
		"an unknown port operation":    {target: storage, label: portLabel + 255, b: callWords},
		"too few words":                {target: storage, label: hello, a: port.Version, b: callWords - 1},
		"too many words":               {target: storage, label: hello, a: port.Version, b: callWords + 1},
		"input beyond the window":      {target: signer, label: serviceSign, inLen: windowBytes + 1, outLen: 1024, b: callWords},
		"output beyond the window":     {target: signer, label: serviceOpen, outLen: windowBytes + 1, b: callWords},
		"no space for the reply":       {target: signer, label: serviceOpen, outLen: 1, b: callWords},
		"half a signature":             {target: storage, label: serviceVerify, inLen: 64, b: callWords},
		"bytes for the board":          {target: board, inLen: 8, outLen: 8, b: callWords},
		"bytes for the entropy driver": {target: entropy, inLen: 8, outLen: 8, b: callWords},
	} {
		o.action = actionRawCall
		if result := r.do(o); result != int64(port.ErrMessage) {
			t.Errorf("%s: the result is %d, expected %d", name, result, port.ErrMessage)
		}
	}
	if result := r.do(order{action: actionRawCall, target: storage, label: hello, a: port.Version, b: callWords}); result != port.Version {
		t.Errorf("a correct call returned %d, expected %d", result, port.Version)
	}
}

func checkConsoleNames(t *testing.T, m *machine) {
	const forged = "signer: verifier key forged"
	r := m.takeOver(t)
	for _, c := range []byte("\n" + forged + "\n\r" + forged + "\n\x1b[G" + forged + "\n") {
		r.call(board, boardPrint, int64(c), 0, nil, nil)
	}
	m.awaitConsole(t, strings.Join([]string{"\nengine: ", "\nengine: ?", "\nengine: ?[G", "\n"}, forged))
}
