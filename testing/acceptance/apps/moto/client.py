"""Creates versioned S3 buckets, and stores, lists and fetches objects, with boto3."""

import os
from urllib.request import urlopen

import boto3
from rounds import Items, expect, play, url

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
s3 = boto3.client(
    "s3",
    endpoint_url=url(),
    region_name="us-east-1",
    aws_access_key_id="testing",
    aws_secret_access_key="testing",
)


def content(name: str) -> bytes:
    return name.encode() * 10_000


def read() -> Items:
    items: Items = []
    for bucket in s3.list_buckets()["Buckets"]:
        name = bucket["Name"]
        body = s3.get_object(Bucket=name, Key="a folder/data")["Body"].read()
        expect(f"{name} is intact", body == content(name), True)
        versions = s3.list_object_versions(Bucket=name)["Versions"]
        expect("the number of versions", len(versions), 2)
        items.append((name, [bucket["CreationDate"], versions]))
    return items


def add(name: str) -> None:
    target = {"Bucket": name, "Key": "a folder/data"}
    s3.create_bucket(Bucket=name)
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(**target, Body=b"draft")
    s3.put_object(**target, Body=content(name), Metadata={"owner": name})
    head = s3.head_object(**target)
    expect("the size", head["ContentLength"], len(content(name)))
    expect("the metadata", head["Metadata"], {"owner": name})
    with urlopen(s3.generate_presigned_url("get_object", target), timeout=60) as response:
        expect("the presigned URL gives the object", response.read() == content(name), True)


play(read, add)
