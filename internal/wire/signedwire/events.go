package signedwire

// EventsHeader has the newest version of event streams that a client knows, and whose declaration it would sign.
const EventsHeader = "Graven-Events-Version"
