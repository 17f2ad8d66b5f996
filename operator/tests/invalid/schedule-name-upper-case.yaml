# a name must have 1 to 40 characters from a-z, 0-9 and -
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: refused
spec:
  app: {image: wallet:1}
  schedules: [{name: Invoices, cron: "0 3 * * *", path: /jobs/invoices}]
