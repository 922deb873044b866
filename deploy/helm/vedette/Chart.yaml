apiVersion: v2
name: vedette
description: A Redis-compatible replica set with Raft-based sentinels and a proxy that hides failovers
type: application
version: 0.4.0
kubeVersion: ">=1.25.0-0"
keywords: [redis, sentinel, high-availability]
