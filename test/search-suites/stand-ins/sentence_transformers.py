"""Embedder without a model. Texts are near each other if they share runs of three letters."""
import zlib

import numpy

DIMENSIONS = 768


def embedding(text):
    padded = f"  {text.lower()}  ".encode()
    vector = numpy.zeros(DIMENSIONS, dtype=numpy.float32)
    for at in range(len(padded) - 2):
        vector[zlib.crc32(padded[at : at + 3]) % DIMENSIONS] += 1
    # Real embeddings share a direction, so even unrelated texts are less than 1 apart. The thresholds rely on that.
    vector /= numpy.linalg.norm(vector)
    vector[0] += 1
    return vector / numpy.linalg.norm(vector)


class SentenceTransformer:
    def __init__(self, *_model, **_options):
        pass

    def encode(self, texts, **_options):
        return [embedding(text) for text in texts]
