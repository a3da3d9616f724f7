FROM mcr.microsoft.com/dotnet/aspnet:9.0 AS runtime
USER $APP_UID
EXPOSE 8080
EXPOSE 8081

FROM mcr.microsoft.com/dotnet/sdk:9.0 AS compile
COPY . /src
RUN dotnet publish /src -o /out

FROM runtime
COPY --from=compile /out /app
ENTRYPOINT ["dotnet", "/app/Shop.dll"]
