apiVersion: v2
name: holdfast
description: A primary database that speaks Redis. Every write is replicated by Raft and synced before its reply.
type: application
version: 0.18.0
appVersion: 0.18.0
# A member's name comes from the label apps.kubernetes.io/pod-index.
kubeVersion: '>=1.28.0-0'
keywords: [database, redis, raft]
