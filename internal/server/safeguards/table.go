package safeguards

import "slices"

// Kind is one row of the table of checks.
type Kind struct {
	Name  string // in the API, in JSON and in the label of the metrics
	Title string // for people
	// Shared says that the check is about the process or its machine, so the vaults of a store mostly have the same result.
	Shared bool

	judge func(*assessment) check
}

// The names that other code of this package refers to. The attesters have the rest.
const backup, scrub, writes, certificates = "backup", "scrub", "writes", "certificates"

// table has every check, in the order of the report. A new row also needs its title in the console, a row in
// docs/operate/monitoring.md, and a way to break it in the tests of cmd/graven. Tests ask for all three.
var table = []Kind{
	{Name: backup, Title: "backup", judge: (*assessment).checkBackup},
	{Name: "key_backup", Title: "key backup", judge: (*assessment).checkKeyBackup},
	{Name: witness, Title: "witness", judge: (*assessment).checkWitnesses},
	{Name: timestamp, Title: "time stamp", judge: (*assessment).checkStamps},
	{Name: scrub, Title: "scrub", judge: (*assessment).checkScrub},
	{Name: "schedules", Title: "schedules", judge: (*assessment).checkSchedules},
	{Name: anchor, Title: "anchor", judge: (*assessment).checkAnchors},
	{Name: writes, Title: "writes", Shared: true, judge: (*assessment).checkWrites},
	{Name: certificates, Title: "certificates", Shared: true, judge: (*assessment).checkCertificates},
	{Name: "drill", Title: "drill", judge: (*assessment).checkDrill},
	{Name: "grants", Title: "grants", judge: (*assessment).checkGrants},
	{Name: "eviction", Title: "eviction", judge: (*assessment).checkEviction},
	{Name: "sign_in", Title: "sign-in", Shared: true, judge: (*assessment).checkSignIn},
	{Name: "peers", Title: "peers", Shared: true, judge: (*assessment).checkPeers},
}

// Kinds returns the table of checks.
func Kinds() []Kind { return slices.Clone(table) }

// KindOf returns the row with a name. A name that only a newer server knows is its own title.
func KindOf(name string) Kind {
	if i := slices.IndexFunc(table, func(k Kind) bool { return k.Name == name }); i >= 0 {
		return table[i]
	}
	return Kind{Name: name, Title: name}
}
