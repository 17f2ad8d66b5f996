#!/bin/sh
# Usage: start.sh PORT. Synapse takes its port only from a file.
set -eu
cat > listeners.yaml <<END
listeners: [{port: $1, bind_addresses: [127.0.0.1], type: http, resources: [{names: [client]}]}]
END
exec synapse_homeserver -c homeserver.yaml -c settings.yaml -c listeners.yaml
