package errkind

// Headers of ListVaults, by which a client tells "not here" from "absent".
const (
	// CompleteHeader, with the value "true", asks for an error instead of a list that may lack a vault of the region.
	// In a response it is "true" or "false", and says whether the list is complete.
	CompleteHeader = "Graven-Complete"
	// ElsewhereHeader is in the response of a node that has caught up, once for each other region with vaults. Its value has the
	// form of a query, with "region" and an optional "url".
	ElsewhereHeader = "Graven-Elsewhere"
)
