"""Audit events: the format of their batches (docs/spec/services.md §54), and the calls that append and search them."""
