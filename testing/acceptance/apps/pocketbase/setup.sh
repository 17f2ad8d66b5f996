#!/bin/sh
pocketbase superuser create owner@example.com long-test-password --dir pb_data
