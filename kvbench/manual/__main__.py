"""``python -m kvbench.manual`` updates the generated parts of this checkout's manual."""

from kvbench.manual import update_pages

if __name__ == "__main__":
    update_pages()
