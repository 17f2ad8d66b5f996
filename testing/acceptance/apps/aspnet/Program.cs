// Keeps items in a JSON file. Error responses carry a trace ID, which a per-thread generator makes.
using System.Security.Cryptography;
using System.Text.Json;

const string Store = "items.json";

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddProblemDetails();
var app = builder.Build();
app.UseStatusCodePages();

var items = File.Exists(Store) ? JsonSerializer.Deserialize<List<Item>>(File.ReadAllText(Store))! : [];

app.MapGet("/items", () => items);
app.MapPost("/items", async (Draft draft) =>
{
    var token = RandomNumberGenerator.GetHexString(16);
    var item = new Item(Guid.NewGuid(), draft.Name, DateTime.UtcNow, Random.Shared.Next(), token);
    items.Add(item);
    await File.WriteAllTextAsync(Store, JsonSerializer.Serialize(items));
    return Results.Created($"/items/{item.Id}", item);
});
app.Run();

record Draft(string Name);

record Item(Guid Id, string Name, DateTime Created, int Lot, string Token);
