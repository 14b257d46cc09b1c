"""Replaces NLTK, which would download its lists of stopwords."""
from .corpus import stopwords
