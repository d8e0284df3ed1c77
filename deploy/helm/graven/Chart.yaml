apiVersion: v2
name: graven
description: A tamper-evident database, on one node or replicated across several
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
