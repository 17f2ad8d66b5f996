#!/bin/sh
kinto init --backend memory --cache-backend memory
