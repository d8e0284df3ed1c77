package signedwire

// EventsHeader has the newest version of event streams whose declaration a client would sign. The clients of 0.3.0 do not send it.
const EventsHeader = "Graven-Events-Version"
