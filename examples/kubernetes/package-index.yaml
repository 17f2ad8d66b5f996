# A private Python package index on four replicas: unmodified pypiserver as a Directory app.
# Replace the image with any that has pypiserver. The tests build this one from e2e/programs.
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: packages
spec:
  app:
    image: registry.invalid/byzantine/pypiserver:dev
    # Required: the launcher becomes the container's entrypoint and starts this command.
    command: [/usr/bin/python3, -m, pypiserver]
    # Anyone who reaches the Service may upload. To require passwords, mount an htpasswd file with
    # `files` and pass it to --passwords.
    args:
      - run
      - --host=127.0.0.1
      - --port=8080
      - --disable-fallback
      - --authenticate=.
      - --passwords=.
      - /data
    state:
      type: Directory
      path: /data
  storage:
    ledger: {history: Bounded}
    # Room for the packages, and for the two copies that restores may set aside.
    app: {size: 15Gi}
