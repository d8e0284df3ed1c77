package tests

import (
	"encoding/xml"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/envelope/wire"
)

// policy is everything that each domain may do. A window is named after its caller and its callee.
var policy = map[string]struct{ maps, calls, notifies, controls, interrupts string }{
	"board":      {maps: "uart clock"},
	"entropy":    {maps: "entropy_device entropy_dma", calls: "board"},
	"store_disk": {maps: "store_disk_device store_disk_dma storage_to_store_disk", calls: "board", interrupts: "48"},
	"key_disk":   {maps: "key_disk_device key_disk_dma signer_to_key_disk", calls: "board", interrupts: "56"},
	"serial":     {maps: "serial_device serial_dma supervisor_to_serial", calls: "board", notifies: "supervisor", interrupts: "64"},
	"supervisor": {maps: "inbox supervisor_to_serial engine_to_supervisor", calls: "board serial", notifies: "engine", controls: "engine"},
	"signer":     {maps: "signer_memory signer_to_key_disk storage_to_signer engine_to_signer", calls: "board entropy key_disk"},
	"storage":    {maps: "storage_memory storage_to_store_disk storage_to_signer engine_to_storage", calls: "board entropy store_disk signer"},
	"engine": {
		maps:       "engine_memory engine_to_supervisor engine_to_storage engine_to_signer",
		calls:      "board entropy supervisor storage signer",
		interrupts: "30", // the timer
	},
}

// understood lists the elements and attributes that these tests account for. Others, such as smc, may grant more.
var understood = map[string]string{
	"system":            "",
	"memory_region":     "name size page_size phys_addr",
	"protection_domain": "name id priority budget period stack_size",
	"program_image":     "path",
	"map":               "mr vaddr perms cached setvar_vaddr setvar_size",
	"setvar":            "symbol region_paddr",
	"irq":               "irq id trigger",
	"channel":           "",
	"end":               "pd id pp notify",
}

type element struct {
	XMLName    xml.Name
	Attributes []xml.Attr `xml:",any,attr"`
	Children   []element  `xml:",any"`
}

func (e element) get(attribute string) string {
	for _, a := range e.Attributes {
		if a.Name.Local == attribute {
			return a.Value
		}
	}
	return ""
}

func (e element) all(kind string) []element {
	return slices.DeleteFunc(slices.Clone(e.Children), func(child element) bool { return child.XMLName.Local != kind })
}

// values returns an attribute of all children of one kind.
func (e element) values(kind, attribute string) (values []string) {
	for _, child := range e.all(kind) {
		values = append(values, child.get(attribute))
	}
	return values
}

// end is a domain's end of a channel.
type end struct {
	element
	peer string
}

type system struct {
	regions, domains map[string]element
	ends             map[string][]end    // by domain
	mappers          map[string][]string // by region
}

func loadSystem(t *testing.T) system {
	var root element
	must(t, xml.Unmarshal([]byte(source(t, "appliance.system")), &root))
	s := system{map[string]element{}, map[string]element{}, map[string][]end{}, map[string][]string{}}
	s.add(t, root)
	expectSet(t, "the domains", slices.Collect(maps.Keys(s.domains)), slices.Collect(maps.Keys(policy))...)
	return s
}

func (s system) add(t *testing.T, e element) {
	attributes, known := understood[e.XMLName.Local]
	for _, a := range e.Attributes {
		known = known && slices.Contains(strings.Fields(attributes), a.Name.Local)
	}
	if !known {
		t.Errorf("the tests do not know what <%s %v> grants", e.XMLName.Local, e.Attributes)
	}
	switch e.XMLName.Local {
	case "memory_region":
		s.regions[e.get("name")] = e
	case "protection_domain":
		s.domains[e.get("name")] = e
		for _, region := range e.values("map", "mr") {
			s.mappers[region] = append(s.mappers[region], e.get("name"))
		}
	case "channel":
		for i, own := range e.Children {
			s.ends[own.get("pd")] = append(s.ends[own.get("pd")], end{own, e.Children[1-i].get("pd")})
		}
	}
	for _, child := range e.Children {
		s.add(t, child)
	}
}

func (s system) size(t *testing.T, region string) int64 {
	return number(t, s.regions[region].get("size"))
}

func expectSet(t *testing.T, what string, actual []string, expected ...string) {
	t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(actual)), slices.Sorted(slices.Values(expected))) {
		t.Errorf("%s: %q, expected %q", what, actual, expected)
	}
}

func expectNumber(t *testing.T, what, actual string, expected int64) {
	t.Helper()
	if number(t, actual) != expected {
		t.Errorf("%s: %s, expected %#x", what, actual, expected)
	}
}

func TestDomainsHaveExactlyTheirRights(t *testing.T) {
	s := loadSystem(t)
	for name, d := range s.domains {
		var calls, notifies []string
		for _, e := range s.ends[name] {
			if e.get("pp") == "true" {
				calls = append(calls, e.peer)
			}
			if e.get("notify") != "false" { // the Microkit's default is true
				notifies = append(notifies, e.peer)
			}
		}
		may := policy[name]
		expectSet(t, name+" maps", d.values("map", "mr"), strings.Fields(may.maps)...)
		expectSet(t, name+" calls", calls, strings.Fields(may.calls)...)
		expectSet(t, name+" notifies", notifies, strings.Fields(may.notifies)...)
		expectSet(t, name+" controls", d.values("protection_domain", "name"), strings.Fields(may.controls)...)
		expectSet(t, name+" has the interrupts", d.values("irq", "irq"), strings.Fields(may.interrupts)...)
		for _, m := range d.all("map") {
			if !slices.Contains([]string{"r", "rw"}, m.get("perms")) {
				t.Errorf("%s maps %s with the permissions %q; no region may be executable", name, m.get("mr"), m.get("perms"))
			}
		}
	}
}

func TestOnlyWindowsAreShared(t *testing.T) {
	s := loadSystem(t)
	for name := range s.regions {
		if caller, callee, isWindow := strings.Cut(name, "_to_"); isWindow {
			expectSet(t, name+" is mapped by", s.mappers[name], caller, callee)
		} else if len(s.mappers[name]) != 1 {
			t.Errorf("%s is mapped by %q, expected one domain", name, s.mappers[name])
		}
	}
}

func TestEachDiskHasOneClient(t *testing.T) {
	s := loadSystem(t)
	for disk, client := range map[string]string{"key_disk": "signer", "store_disk": "storage"} {
		var peers []string
		for _, e := range s.ends[disk] {
			peers = append(peers, e.peer)
		}
		expectSet(t, disk+" has channels to", peers, client, "board")
	}
}

// The addresses and interrupts are those of QEMU's machine virt, for the slots that deploy/sel4/boot uses.
func TestEachDeviceHasItsOwnPage(t *testing.T) {
	const page, firstSlot, slotBytes, firstInterrupt = 0x1000, 0xa000000, 0x200, 48
	s := loadSystem(t)
	addresses := map[string]int64{"uart": 0x9000000, "clock": 0x9010000}
	drivers := map[string]string{
		"store_disk": "blk-device,%s,drive=store", "key_disk": "blk-device,%s,drive=keys",
		"serial": "serial-device,%s", "entropy": "rng-device,%s",
	}
	if devices := regexp.MustCompile(`-device "?virtio-`).FindAllString(source(t, "boot"), -1); len(devices) != len(drivers) {
		t.Errorf("deploy/sel4/boot attaches %d virtio devices, expected %d", len(devices), len(drivers))
	}
	for driver, option := range drivers {
		slot := number(t, extract(t, "boot", fmt.Sprintf(option, `bus=virtio-mmio-bus\.(\d+)`))[0])
		addresses[driver+"_device"] = firstSlot + slot*slotBytes
		for _, irq := range s.domains[driver].values("irq", "irq") {
			expectNumber(t, "the interrupt of "+driver, irq, firstInterrupt+slot)
		}
		expectSet(t, driver+" gives its device", s.domains[driver].values("setvar", "region_paddr"), driver+"_dma")
	}
	const ramStart, ramEnd = 1 << 30, 3 << 30
	owners, placed := map[int64][]string{}, map[int64]int64{}
	for name, region := range s.regions {
		if address, isDevice := addresses[name]; isDevice {
			expectNumber(t, "the address of "+name, region.get("phys_addr"), address)
			expectNumber(t, "the size of "+name, region.get("size"), page)
			owners[address/page] = append(owners[address/page], name)
			expectSet(t, "the devices in one page", owners[address/page], name)
		} else if region.get("phys_addr") != "" {
			start := number(t, region.get("phys_addr"))
			placed[start] = start + number(t, region.get("size"))
			owners[start/page] = append(owners[start/page], name)
			expectSet(t, "the regions at one address", owners[start/page], name)
		}
	}
	free := int64(ramStart)
	for _, start := range slices.Sorted(maps.Keys(placed)) {
		if start < free || placed[start] > ramEnd {
			t.Errorf("the region at %#x overlaps another, or is not in RAM", start)
		}
		free = placed[start]
	}
}

func TestChannelsAreWhereTheGlueExpectsThem(t *testing.T) {
	s, peers := loadSystem(t), peerNumbers(t)
	expectSet(t, "enum peer", slices.Collect(maps.Keys(peers)), slices.Collect(maps.Keys(s.domains))...)
	expectNumber(t, "the engine's id", s.domains["engine"].get("id"), constantIn(t, "platform/kernel.c", "ENGINE_CHILD"))
	interrupt := extract(t, "platform/kernel.c", `\bINTERRUPT = ([^,}]+)`)[0]
	interrupt = strings.ReplaceAll(interrupt, "PEERS", strconv.Itoa(len(peers)))
	formula := extract(t, "platform/kernel.c", `(?s)\*window\(enum peer peer\).*?\((0x\w+) \+ (0x\w+) \* peer\)`)
	base, stride := number(t, formula[0]), number(t, formula[1])
	for name, d := range s.domains {
		for _, e := range s.ends[name] {
			expectNumber(t, "the channel from "+name+" to "+e.peer, e.get("id"), peers[e.peer])
		}
		for _, id := range d.values("irq", "id") {
			expectNumber(t, "the interrupt's channel in "+name, id, number(t, interrupt))
		}
		for _, m := range d.all("map") {
			region := m.get("mr")
			if ends := strings.Split(region, "_to_"); len(ends) == 2 {
				peer := slices.DeleteFunc(ends, func(domain string) bool { return domain == name })[0]
				expectNumber(t, "the address of "+region+" in "+name, m.get("vaddr"), base+stride*peers[peer])
				expectNumber(t, "the size of "+region, s.regions[region].get("size"), constantIn(t, "lib/domain.h", "WINDOW_BYTES"))
			}
		}
	}
}

// A translated module does not check its accesses. Each has an address and an offset of 32 bits, and at most 16 bytes.
func TestModulesReachOnlyTheirMemory(t *testing.T) {
	const reach = 8<<30 + 16
	// The Microkit puts the program near address 0, and the stack at the top of an address space of 40 bits.
	const programEnd, stackTop = 1 << 32, 1 << 40
	s := loadSystem(t)
	for _, name := range []string{"engine", "storage", "signer"} {
		d := s.domains[name]
		index := slices.Index(d.values("map", "setvar_vaddr"), "module_memory")
		if index < 0 {
			t.Fatalf("%s has no module_memory", name)
		}
		start := number(t, d.values("map", "vaddr")[index])
		var reached []string
		for _, m := range d.all("map") {
			address := number(t, m.get("vaddr"))
			if address < start+reach && address+s.size(t, m.get("mr")) > start {
				reached = append(reached, m.get("mr"))
			}
		}
		expectSet(t, "the module of "+name+" reaches", reached, name+"_memory")
		if start < programEnd || start+reach > stackTop-number(t, d.get("stack_size")) {
			t.Errorf("from %#x, the module of %s may reach its program or its stack", start, name)
		}
	}
}

func TestTheEngineCannotStarveOthers(t *testing.T) {
	s := loadSystem(t)
	engine := number(t, s.domains["engine"].get("priority"))
	for name, d := range s.domains {
		if name != "engine" && number(t, d.get("priority")) <= engine {
			t.Errorf("%s has the priority %s, and the engine %d", name, d.get("priority"), engine)
		}
	}
}

func TestInboxHoldsWhatAServerSendsAhead(t *testing.T) {
	ahead := constantIn(t, "../../internal/envelope/pending.go", "pendingBytes") + wire.MaxFrame
	if size := loadSystem(t).size(t, "inbox"); size < ahead {
		t.Errorf("the inbox has %d bytes, but a server may send %d", size, ahead)
	}
}
