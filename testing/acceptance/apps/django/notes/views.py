import json

from django.core import signing
from django.http import HttpResponse, JsonResponse
from django.utils.crypto import get_random_string

from notes.models import Note


def index(request):
    return HttpResponse("Hello, world.")


def notes(request):
    if request.method == "POST":
        note = Note.objects.create(text=json.loads(request.body)["text"])
        token = signing.dumps(str(note.id))
        return JsonResponse({"id": note.id, "created": note.created, "token": token}, status=201)
    newest = Note.objects.order_by("-created")[:10]
    return JsonResponse({"notes": list(newest.values())})


def draw(request):
    picked = Note.objects.order_by("?").values("id", "text").first()
    return JsonResponse({"picked": picked, "code": get_random_string(12)})
