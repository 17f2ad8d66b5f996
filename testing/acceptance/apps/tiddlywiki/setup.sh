#!/bin/sh
tiddlywiki wiki --init server
