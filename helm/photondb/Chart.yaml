apiVersion: v2
name: photondb
description: A document database that speaks RethinkDB's query language
type: application
version: 0.2.0
appVersion: "0.2.0"
kubeVersion: ">=1.28.0-0"
keywords: [database, rethinkdb, vector-search, changefeeds]
