#!/bin/sh
set -eu
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 DOTNET_CLI_HOME="$PWD/sdk"
micromamba create -q -y -p "$PWD/sdk" -c conda-forge dotnet-sdk=10.0 dotnet-aspnetcore=10.0
sdk/lib/dotnet/dotnet publish --disable-build-servers --output published api.csproj >&2
ln -s ../sdk/lib/dotnet/dotnet bin/dotnet
