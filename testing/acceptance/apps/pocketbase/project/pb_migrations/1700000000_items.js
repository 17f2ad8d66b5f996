/* global migrate, Collection */
migrate((app) => {
  const open = { listRule: "", viewRule: "", createRule: "", updateRule: "", deleteRule: "" };
  const fields = [
    { type: "text", name: "name" },
    { type: "autodate", name: "created", onCreate: true },
  ];
  app.save(new Collection({ type: "base", name: "items", fields, ...open }));
});
