#!/bin/sh
# A stand-in for kubectl. It answers from the file VERB-OBJECT in the working directory, where
# "hang" never answers, "error: ..." fails and "file:NAME" prints that file. Without an answer, only
# `get` and `exec` succeed.
echo "$$ $*" >>runs
verb='' object=''
for word; do
    case $word in
    --selector=byzantine.dev/copy=*) object=copies ;;
    --patch-file=/dev/stdin) printf '%s\n' "$(cat)" >>patches ;;
    *-epoch-*) [ "$object" != configmap ] || object=configmap-$word ;;
    -*) ;;
    *) if [ -z "$verb" ]; then verb=$word; elif [ -z "$object" ]; then object=${word#pod/}; fi ;;
    esac
done
answer=''
if [ -e "$verb-$object" ]; then
    IFS= read -r answer <"$verb-$object"
elif [ "$verb" != get ] && [ "$verb" != exec ]; then
    answer="error: unexpected $verb"
fi
case $answer in
hang) exec sleep 120 ;;
file:*) exec cat "${answer#file:}" ;;
error:*)
    printf '%s\n' "$answer" >&2
    exit 1
    ;;
esac
if [ "$verb" = port-forward ]; then
    echo "Forwarding from $answer -> 15080"
    exec sleep 120
fi
printf '%s\n' "$answer"
