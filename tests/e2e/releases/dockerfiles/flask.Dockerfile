FROM python:3.13-slim
USER nobody
COPY <<-"END" /wsgi.py
	from shop import create_app
	user = None
	app = create_app()
	END
CMD exec gunicorn --bind 0.0.0.0:$PORT wsgi:app
